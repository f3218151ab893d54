# Settings of this node. All of them are in docs/configuration.md, and "agentos node run --help" lists them too.
# "agentos cluster create" and "agentos cluster join" add what a production node needs, and keep what is here.
#
# After a change:  agentos node config --check --config /etc/agentos/node.yaml
#                  systemctl restart agentos
#
# A single node for trying things out needs only the next line. Its first key is in /var/lib/agentos/platform_admin.key.
#init: true

data_dir: /var/lib/agentos
