#!/bin/sh
set -e
# dpkg calls this with "configure" and the version before, if there was one; rpm with the number of versions there are now.
if [ "$1" = configure ] && [ ! -e /etc/agentos/node.yaml ] && [ ! -L /etc/agentos/node.yaml ]; then
  install --group agentos --mode 640 /usr/share/agentos/node.yaml /etc/agentos/node.yaml
fi
if [ "$1" = configure ] && [ ! -e /var/lib/agentos ] && [ ! -L /var/lib/agentos ]; then
  install --directory --owner agentos --group agentos --mode 700 /var/lib/agentos
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload
if { [ "$1" = configure ] && [ -z "$2" ]; } || [ "$1" = 1 ]; then
  echo "agentos is installed, and not started. Next:"
  echo "  on the first machine:  sudo agentos cluster create --organization NAME THIS_HOST OTHER_HOST..."
  echo "  on each other machine: sudo agentos cluster join"
elif [ "$1" = configure ] || [ "$1" = 2 ]; then
  # A restart here would take down the cluster when all its machines are upgraded at once.
  echo "agentos is upgraded, and a running node goes on with the version before. Next, on one machine after the other:"
  echo '  systemctl restart agentos, then wait until "agentos cluster status" shows this node alive and without lag'
fi
