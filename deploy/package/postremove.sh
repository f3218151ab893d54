#!/bin/sh
set -e
# dpkg calls this with "remove", "purge" or "upgrade"; rpm with the number of versions that are left. What an upgrade installs tells systemd itself.
case "$1" in
  remove | purge | 0) [ ! -d /run/systemd/system ] || systemctl daemon-reload ;;
esac
[ "$1" != purge ] || rm -f /etc/agentos/node.yaml
case "$1" in
  purge | 0) echo "agentos is removed. Its data in /var/lib/agentos and the keys in /etc/agentos are kept: delete them yourself if nobody needs them." ;;
esac
