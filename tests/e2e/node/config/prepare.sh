# Prepares the file systems and the network inside a new node.
hostname "${NAME}"
mount --make-rshared /
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
mount --bind /mnt/log /var/log
mkdir /var/lib/volume-1 /var/lib/volume-2

echo 1 > /proc/sys/net/ipv4/ip_forward
ip link set lo up
ip link set eth0 up
ip address add "${ADDRESS}/24" dev eth0
ip route add default via "${GATEWAY}"
