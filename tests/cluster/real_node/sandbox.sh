# sandbox.sh FOLDER HOSTNAME ADDRESS SERVICE_RANGE COMMAND...
# Prepare the node's new namespaces, so that its daemons cannot change the machine, and then run the command in them.
set -euo pipefail
if [ $$ -ne 1 ]; then
  echo "This script changes mounts and the network, so it runs only as PID 1 of the namespaces that node.py creates."
  exit 1
fi
folder=$1 name=$2 address=$3 services=$4
shift 4
hostname "$name"

# The daemons write to fixed paths. These mounts also hide the sockets of the machine's own daemons. The images are in
# memory because containerd cannot keep its overlays on another overlay, which the temporary folder may be.
mount --no-mtab -t tmpfs tmpfs /run # without the option, mount first creates a folder in the machine's /run
mount -t tmpfs tmpfs /var/lib
mount --bind "$folder/logs" /var/log

# When a cgroup hierarchy is mounted again in the cgroup namespace, it shows only the node's parent cgroup, as its root.
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controllers in $(cut -d: -f2 /proc/self/cgroup); do
  target=/sys/fs/cgroup/${controllers#name=}
  mkdir "$target"
  mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "$target"
done

# Kernel settings are read-only, except for net/, which belongs to the network namespace. The kubelet insists on six
# values, so it reads them from ordinary files.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind -o ro "$file" "/proc/sys/${setting%=*}"
done

# The kubelet needs shared propagation. unshare has made all mounts private, so nothing propagates to the machine.
mount --make-rshared /

# There is no default route. Only the node, the pods and the Services can be reached.
ip link set lo up
ip link add node0 type bridge
ip address add "$address/32" dev node0
ip link set node0 up
ip route add "$services" dev node0 src "$address"
echo 1 >/proc/sys/net/ipv4/ip_forward
# Refuse connections to a Service that kube-proxy does not know yet. Otherwise conntrack would remember them as leading
# nowhere, and a later connection from the same port would hang.
for chain in OUTPUT FORWARD; do
  iptables --append $chain --destination "$services" --protocol tcp --jump REJECT --reject-with tcp-reset
done

# The shell stays PID 1, because it reaps the orphans that containerd's shims leave.
"$@" &
wait $!
