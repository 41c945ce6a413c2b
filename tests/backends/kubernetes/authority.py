"""A certificate authority for tests. Like kubectl, the client sends credentials only over TLS."""

import ssl
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from uuid import uuid4

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID


class Authority:
    """A root CA, or an intermediate one if it has a `parent`. Like many cluster CAs, it has no key identifiers."""

    def __init__(self, parent=None):
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = f"authority-{uuid4().hex}"
        self.certificate = (parent or self)._certify(self._name, self._key, ("localhost",), is_ca=True)

    def sign(self, name, hosts=("localhost",), expired=False):
        """Return a new certificate and its key, both as PEM."""
        key = ec.generate_private_key(ec.SECP256R1())
        form = serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        certificate = self._certify(name, key, hosts, expired=expired)
        return certificate, key.private_bytes(serialization.Encoding.PEM, *form).decode()

    def server_context(self, folder: Path, hosts=("localhost",)) -> ssl.SSLContext:
        """Write `ca.crt` into the folder, and return the TLS context of a server that it certifies."""
        (folder / "ca.crt").write_text(self.certificate)
        (folder / "server.pem").write_text("".join(self.sign("server", hosts)))
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=folder / "ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # as lenient as the API server
        context.load_cert_chain(folder / "server.pem")
        return context

    def _certify(self, name, key, hosts, is_ca=False, expired=False):
        now = datetime.now(UTC) - timedelta(days=2 if expired else 0)
        subject, issuer = (x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, one)]) for one in (name, self._name))
        names = [x509.IPAddress(ip_address(host)) if host[0].isdigit() else x509.DNSName(host) for host in hosts]
        builder = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
        builder = builder.not_valid_before(now - timedelta(days=1)).not_valid_after(now + timedelta(days=1))
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
        builder = builder.add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        return builder.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
