# Usage: TREE=DIR NAME=HOSTNAME HOSTS=TEXT [KUBE=DIR] sh boot.sh CGROUP...
# Boots systemd on an overlay of TREE, whose changes go into the current directory. With KUBE, where
# Kubernetes is installed, the init is kubelet.sh instead. The caller provides the network namespace.
# The machine can change no setting of the kernel outside of its namespaces.
set -e

if [ "$1" != inside ]; then
  for group; do echo $$ >"$group/cgroup.procs"; done
  exec unshare --mount --pid --uts --ipc --cgroup --fork --kill-child sh "$0" inside
fi

mkdir upper work root
chmod 755 upper
mount -t overlay -o "lowerdir=$TREE,upperdir=$PWD/upper,workdir=$PWD/work" none root
cd root

mount -t proc none proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro none sys
mount -t tmpfs -o mode=755 none run

mount -t tmpfs -o mode=755 none dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 none dev/pts
ln -s pts/ptmx dev/ptmx

: >etc/machine-id
echo "$NAME" >etc/hostname
echo "$HOSTS" >etc/hosts
echo "hosts: files" >etc/nsswitch.conf
echo 'APT::Install-Recommends "false";' >etc/apt/apt.conf.d/offline
for unit in systemd-sysctl.service systemd-binfmt.service systemd-pstore.service systemd-remount-fs.service \
  systemd-modules-load.service console-getty.service getty.target timers.target; do
  ln -sf /dev/null "etc/systemd/system/$unit"
done

chroot . useradd --uid 1000 --create-home ann
echo "ann ALL=(ALL) NOPASSWD: ALL" >etc/sudoers.d/ann

if [ -n "$KUBE" ]; then
  init=/kubelet.sh
  install "$(dirname "$0")/kubelet.sh" .

  mkdir -p opt/kube
  mount --bind -o ro "$KUBE" opt/kube

  for dir in var/lib/containerd var/lib/kubelet volumes; do # overlays don't nest
    mkdir -p "$dir" "../disk/$dir"
    mount --bind "../disk/$dir" "$dir"
  done
else
  init=/lib/systemd/systemd
  mount -t cgroup2 none sys/fs/cgroup
fi

pivot_root . mnt
cd /
umount --lazy /mnt
mount --make-rshared /
exec env -i container=test setpriv --bounding-set -sys_time,-sys_module,-sys_rawio "$init"
