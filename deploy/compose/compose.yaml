# Three nodes on one machine, each started by the same command. docs/reference/cluster-files.md says how to make
# the directory keys, and how to create the cluster.
name: agentos
x-node: &node
  image: agentos:1.02.0-preview.11
  command: node run
  restart: unless-stopped
  stop_grace_period: 60s
  healthcheck: {test: [CMD, agentos, admin, status], start_period: 60s}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
x-settings: &settings
  AGENTOS_MODE: prod
  AGENTOS_ORGANIZATION: acme
  AGENTOS_JOIN: a:8422,b:8422,c:8422
  AGENTOS_JOIN_SECRET_FILE: /etc/agentos/keys/join.secret
  AGENTOS_API_LISTEN: ":8420"
  AGENTOS_API_TLS_CERT_FILE: /etc/agentos/keys/api.crt
  AGENTOS_API_TLS_KEY_FILE: /etc/agentos/keys/api.pem
  AGENTOS_SEAL_KEY_FILE: /etc/agentos/keys/seal.key
  AGENTOS_GOSSIP_KEY_FILE: /etc/agentos/keys/gossip.key

services:
  a:
    <<: *node
    environment: {<<: *settings, AGENTOS_STACK_ID: stk_a, AGENTOS_CLUSTER_ADVERTISE: "a:8422", AGENTOS_GOSSIP_ADVERTISE: "a:8423", AGENTOS_API_ADVERTISE: "a:8420"}
    ports: ["127.0.0.1:8420:8420"]
    volumes: ["data-a:/var/lib/agentos", "./keys:/etc/agentos/keys:ro"]
  b:
    <<: *node
    environment: {<<: *settings, AGENTOS_STACK_ID: stk_b, AGENTOS_CLUSTER_ADVERTISE: "b:8422", AGENTOS_GOSSIP_ADVERTISE: "b:8423", AGENTOS_API_ADVERTISE: "b:8420"}
    ports: ["127.0.0.1:8430:8420"]
    volumes: ["data-b:/var/lib/agentos", "./keys:/etc/agentos/keys:ro"]
  c:
    <<: *node
    environment: {<<: *settings, AGENTOS_STACK_ID: stk_c, AGENTOS_CLUSTER_ADVERTISE: "c:8422", AGENTOS_GOSSIP_ADVERTISE: "c:8423", AGENTOS_API_ADVERTISE: "c:8420"}
    ports: ["127.0.0.1:8440:8420"]
    volumes: ["data-c:/var/lib/agentos", "./keys:/etc/agentos/keys:ro"]

volumes: {data-a: {}, data-b: {}, data-c: {}}
