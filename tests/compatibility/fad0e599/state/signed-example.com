This zone has DNSSEC keys.
