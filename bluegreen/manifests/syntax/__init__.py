"""Parse YAML and JSON into nodes that know their source position."""
