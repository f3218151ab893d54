package node

import (
	"time"

	"github.com/nexixai/agentos/peer/trust"
)

// sections hold all settings under the headings of their documentation. They are the only place where settings are declared, and are
// never modified.
var sections = []struct {
	heading  string
	settings []Setting
}{
	{"Identity", []Setting{
		{
			Name: "mode", Default: "demo", oneOf: "demo, dev, prod",
			Doc: "demo, dev or prod. prod refuses plain HTTP and missing secrets, seeds no samples, and keeps admin calls on the admin listener.",
		},
		{
			Name: "stack-id", Local: true,
			Doc: "This node's name in its cluster. If it is left out, one is generated and stored in the data " +
				"directory.",
		},
		{Name: "organization", Default: "local", Doc: "The organisation this node belongs to."},
		{Name: "trust-domain", Doc: "The organisation's SPIFFE trust domain. ORGANIZATION.agentos.internal when left out."},
		{Name: "region", Default: "local", Doc: "Region of the node. A run that is bound to a region stays on nodes of that region."},
	}},
	{"Startup", []Setting{
		{
			Name: "data-dir", Local: true, Default: "agentos-data",
			Doc: "Directory for all data of the node, mode 0700. Only one process can use it at a time.",
		},
		{
			Name: "init", Local: true,
			Doc: "Create a new cluster if the data directory is empty; it has no effect if the directory already " +
				"belongs to a node. The first platform_admin key is written to platform_admin.key in the data " +
				"directory.",
		},
		{
			Name: "join", Local: true,
			Doc: "Cluster addresses of all nodes, separated by commas; this node's own may be among them, and a name " +
				"may resolve to several addresses. With an empty data directory, the node waits until one of them " +
				"admits it, and never creates a cluster by itself. After the node has joined, it uses the addresses " +
				"only to find members that have moved.",
		},
		{
			Name: "join-secret-file", Local: true,
			Doc: "File that holds the join secret, which lets the nodes that it names join and rejoin (agentos cluster " +
				"secret create).",
		},
		{
			Name: "join-token", Local: true, Secret: true,
			Doc: "The join token that a member has issued. Refused in prod: use --join-token-file there.",
		},
		{Name: "join-token-file", Local: true, Doc: "File that holds the join token."},
	}},
	{"Listeners", []Setting{
		{
			Name: "api-listen", Local: true, Default: "127.0.0.1:8420",
			Doc: "Address of the API (both stacks). Plain HTTP is served on loopback only.",
		},
		{Name: "api-advertise", Local: true, Doc: "HOST:PORT at which clients reach the API; the listen address when left out."},
		{
			Name: "api-allow-origins",
			Doc:  "Origins whose web pages may call the API from a browser, such as https://app.example.com, separated by commas; * allows all. None when left out. A page still needs an API key, and anyone who can open the page can read that key.",
		},
		{
			Name: "trusted-proxies",
			Doc: "Addresses or networks of reverse proxies, separated by commas. For their requests, the client's " +
				"address in the audit log and in rate limits comes from X-Forwarded-For. If a proxy has " +
				"replaced Host with the node's own address, links use X-Forwarded-Host. None when left out.",
		},
		{Name: "federation-listen", Local: true, Default: ":8421", Doc: "Address for the nodes of other organisations. Mutual TLS only."},
		{
			Name: "federation-advertise", Local: true,
			Doc: "HOST:PORT at which peers reach the federation listener, or none if they can't: the node then opens a " +
				"tunnel to each peer.",
		},
		{
			Name: "federation-web-listen", Local: true,
			Doc: "Address at which other organisations connect through an ingress that terminates TLS. " +
				"It serves plain HTTP: WebSockets that carry mutual TLS. None when left out.",
		},
		{
			Name: "federation-proxy", Secret: true,
			Doc: "HTTP proxy for connections to other organisations: http[s]://[USER:PASSWORD@]HOST:PORT, " +
				"or env for HTTPS_PROXY and NO_PROXY. None when left out.",
		},
		{Name: "cluster-listen", Local: true, Default: ":8422", Doc: "Address for the other members of the cluster. Mutual TLS only."},
		{Name: "cluster-advertise", Local: true, Doc: "HOST:PORT at which members reach the cluster listener."},
		{Name: "gossip-listen", Local: true, Default: ":8423", Doc: "Address for gossip, TCP and UDP. Encrypted with the cluster's key."},
		{Name: "gossip-advertise", Local: true, Doc: "HOST:PORT at which members reach the gossip listener."},
		{
			Name: "admin-listen", Local: true, Default: "127.0.0.1:8424",
			Doc: "Address of /metrics, /debug/pprof/ and the admin calls. Plain HTTP is served on loopback only.",
		},
		{
			Name: "metrics-listen", Local: true,
			Doc: "Additional address that serves only /metrics, for a Prometheus on another machine. It is always " +
				"plain HTTP, without a key. None when left out.",
		},
	}},
	{"Keys and certificates", []Setting{
		{
			Name: "api-tls-cert-file", Local: true, Reload: true,
			Doc: "Certificate chain of the API and admin listeners, PEM. The file is read again when it changes, and " +
				"on SIGHUP.",
		},
		{
			Name: "api-tls-key-file", Local: true, Reload: true,
			Doc: "Private key of this certificate, PEM. It is read again with the certificate.",
		},
		{
			Name: "outbound-ca-file",
			Doc:  "CA certificates, PEM, that are trusted in addition to the system's for model backends, issuers, S3, collectors, webhooks and tools.",
		},
		{
			Name: "federation-web-ca-file",
			Doc:  "CAs, in addition to the system's, for the ingresses of other organisations and for a proxy that inspects TLS, PEM.",
		},
		{
			Name: "ca-cert-file", Local: true,
			Doc: "Certificate of your own CA for the organisation, PEM; read when the cluster is created, which " +
				"otherwise generates a CA. Its only URI SAN must be spiffe://TRUST_DOMAIN.",
		},
		{
			Name: "ca-key-file", Local: true,
			Doc: "Private key of this CA, PKCS #8 PEM. It is stored encrypted, so that the cluster can sign the " +
				"certificates of nodes that join.",
		},
		{Name: "seal-key-file", Doc: "Key that encrypts secrets in the store (32 bytes, base64). Required in prod. Like every setting with a secret, it takes a file, credential:NAME or command:COMMAND."},
		{Name: "seal-key-command", Doc: "Command that prints the seal key."},
		{Name: "gossip-key-file", Doc: "Key that encrypts gossip (32 bytes, base64); read when a cluster is created. Required in prod."},
		{
			Name: "certificate-life", Default: "2160h0m0s", least: 5 * time.Second, most: trust.CertificateLife,
			Doc: "Validity of the certificates that this node signs, at most 90 days. A node renews its own after two thirds of that time.",
		},
	}},
	{"Model backends", []Setting{
		{Name: "builtin-backend", Default: "auto", oneOf: "auto, on, off", Doc: "auto, on or off: the built-in model, which works offline, for first steps and tests. auto is on in demo and dev, off in prod."},
		{Name: "openai-base-url", Doc: "Base URL of a server that speaks the OpenAI API, such as https://api.openai.com/v1; it becomes the backend openai."},
		{
			Name: "openai-key-file",
			Doc: "File that holds the key for this server; it is read again when it changes. A command is run again when the " +
				"server refuses the key. A production node refuses a world-readable file.",
		},
		{
			Name: "model-key-commands-file",
			Doc: "YAML file with commands that print short-lived keys, and the URLs that may receive each key. A model backend " +
				"names one as key_command. All nodes of a cluster need the same value. None when left out.",
		},
	}},
	{"Tools", []Setting{
		{
			Name: "tool-networks",
			Doc:  "Private networks that tools of the kinds http, rest, mcp and a2a, and webhooks, may reach, separated by commas: 10.1.0.0/16, 10.1.2.3:8080 or [fd12::]/48:443. If it is left out or none, they reach no private network; agentos up allows the local machine. tool.http.fetch never reaches them, because models choose its addresses. All nodes of a cluster need the same value.",
		},
		{
			Name: "tool-proxy", Default: "off", oneOf: "off, address, name",
			Doc: "Whether tools and webhooks use the proxy of HTTPS_PROXY and HTTP_PROXY: off; address, which sends the proxy " +
				"the checked IP address; or name, for a proxy that refuses private addresses itself.",
		},
	}},
	{"Logs and traces", []Setting{
		{Name: "log-level", Default: "info", Reload: true, oneOf: "debug, info, warn, error", Doc: "debug, info, warn or error."},
		{Name: "log-format", Default: "json", oneOf: "json, console", Doc: "json, or console, which is easier for people to read."},
		{Name: "otlp-endpoint", Doc: "Collector that gets the traces of runs (OTLP over HTTP), such as http://127.0.0.1:4318. The leader sends them, so all nodes of a cluster need the same value. None when left out."},
		{Name: "otlp-headers-file", Doc: "File with headers for the collector, such as a key, as lines NAME: VALUE; it is read again for each request."},
		{Name: "otlp-content", Doc: "Include prompts, model answers, and tool inputs and outputs in traces."},
	}},
	{"Export to PostgreSQL", []Setting{
		{Name: "postgres-url-file", Doc: "File with the connection string of a PostgreSQL database that gets a copy of runs, events, usage and audit log, such as postgres://USER:PASSWORD@HOST/DATABASE. The leader writes it, so all nodes of a cluster need the same value. None when left out."},
		{
			Name: "postgres-backfill", Default: "true",
			Doc: "Copy all stored runs to PostgreSQL, and keep each run beyond its retention until the database has it. " +
				"With false, only runs that end from now on are copied, and retention can delete runs that the database lacks.",
		},
		{
			Name: "postgres-content",
			Doc: "Also copy content, unredacted: each run's input, output, principal, user, labels and charge to the table " +
				"run_content, and answers, tool arguments and tool results to the table events.",
		},
	}},
	{"Limits", []Setting{
		{
			Name: "workers", Local: true, most: 100_000,
			Doc: "How many runs this node executes at the same time. 0 derives the number from memory-limit.",
		},
		{
			Name: "timing", Default: "standard", oneOf: "standard, fast",
			Doc: "standard or fast. fast cuts the timeouts of Raft, gossip and sessions to about a third, for nodes on one machine or in one rack. All nodes of a cluster need the same value.",
		},
		{
			Name: "session-ttl", least: time.Second, most: 10 * time.Minute,
			Doc: "How long the cluster waits for a node that doesn't respond before other nodes take over its runs. When left out, 10s, or 3s with timing fast.",
		},
		{
			Name: "drain-timeout", Default: "25s", least: time.Second, most: 10 * time.Minute,
			Doc: "How long a stopping node waits for its requests and streams to finish. Model calls and tool calls in " +
				"progress get four fifths of it.",
		},
		{
			Name: "finalize-after", Default: "24h0m0s", least: time.Second, most: 10 * 365 * 24 * time.Hour,
			Doc: "How long after its last member is upgraded a cluster finalises the upgrade; agentos cluster finalize does it sooner. Until then, members can be rolled back. All nodes of a cluster need the same value.",
		},
		{Name: "disk-floor", Default: "256MiB", most: 1 << 62, Doc: "Free disk space below which new work is refused."},
		{
			Name: "memory-limit", Local: true, Default: "0", most: 1 << 62,
			Doc: "Soft limit of the node's memory. 0 means 90 % of the cgroup's limit, or half of the machine's memory if there is none. GOMEMLIMIT overrides it.",
		},
		{Name: "gc-percent", Default: "400", least: 10, most: 10_000, Doc: "How much the heap may grow between two garbage collections, in percent. GOGC overrides it."},
	}},
}
