#!/bin/bash
# Runs in the guest, as a service or as its init, and gives guest.ts a root shell on the second
# serial port. Each line in is a script in base64. Each line out is its exit code and its output.
export HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin

if [ $$ = 1 ]; then
  mount -t proc proc /proc
  mount -t sysfs sysfs /sys
  mountpoint -q /dev || mount -t devtmpfs devtmpfs /dev
  modprobe -a virtio_pci virtio_net xfs
  ip link set lo up
  ip link set eth0 up
  ip address add 10.0.0.1/24 dev eth0
fi

cd || exit
exec 3<>/dev/ttyS1
stty raw -echo <&3
echo booted >&3
while read -r script <&3; do
  bash -e -o pipefail -c "$(base64 -d <<<"$script")" </dev/null >/run/output 2>&1 3>&-
  echo "$? $(base64 -w0 /run/output)" >&3
done
