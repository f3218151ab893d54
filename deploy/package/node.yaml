# Settings of this node. All of them are in docs/configuration.md, and "agentos node run --help" lists them too.
# Check the file:  agentos node config --check --config /etc/agentos/node.yaml
# Then start:      systemctl enable --now agentos

data_dir: /var/lib/agentos

# A single node for trying things out needs no more than this. The first key is then in /var/lib/agentos/platform_admin.key.
#init: true

# In production, every machine has the same settings, except for its name and its address. "agentos up --mode prod" makes them, and the keys.
#mode: prod
#organization: acme
#stack_id: stk_a
#join: [a.acme.internal:8422, b.acme.internal:8422, c.acme.internal:8422]
#join_secret_file: /etc/agentos/keys/join.secret
#cluster_advertise: a.acme.internal:8422
#gossip_advertise: a.acme.internal:8423

# The API, for clients on other machines. The certificate must be valid for this machine's host name.
#api_listen: :8420
#api_advertise: a.acme.internal:8420
#api_tls_cert_file: /etc/agentos/keys/api.crt
#api_tls_key_file: /etc/agentos/keys/api.pem

# 32 bytes in base64: head -c 32 /dev/urandom | base64 > seal.key
# Keep a copy of the seal key elsewhere: without it, no backup can be restored.
#seal_key_file: /etc/agentos/keys/seal.key
#gossip_key_file: /etc/agentos/keys/gossip.key
