package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// Mode selects how strict a node is.
type Mode string

const (
	// Demo is for a first look on one machine: plain HTTP on loopback, with sample tenants and a sample agent.
	Demo Mode = "demo"
	// Dev is Demo for development: equally lenient, with more detail in the log.
	Dev Mode = "dev"
	// Prod refuses to start without TLS and explicit secrets, and creates no samples.
	Prod Mode = "prod"
)

// Options holds all settings of a node. The zero value of a field means the default in Settings.
type Options struct {
	Mode         Mode
	StackID      string
	Organization string
	TrustDomain  string
	Region       string
	DataDir      string

	// Deletions are tenants that Restore deletes again, because they were deleted after the backup was made. Other functions ignore it.
	Deletions []tenancy.Deletion
	// RunDeletions are like Deletions, for the requests to delete runs and users' data.
	RunDeletions []tenancy.RunDeletion
	// Drill is for Restore and Recover.
	Drill DrillOptions

	Init          bool
	Join          []string
	JoinToken     string
	JoinTokenFile string
	// JoinSecretFile names the file of a join secret, which unlike a token may be used again.
	JoinSecretFile string

	APIListen           string
	APIAdvertise        string
	APIAllowOrigins     []string
	FederationListen    string
	FederationAdvertise string
	ClusterListen       string
	ClusterAdvertise    string
	GossipListen        string
	GossipAdvertise     string
	AdminListen         string
	MetricsListen       string

	// FederationWebListen is the address of the web listener, which accepts peers through an ingress.
	FederationWebListen string
	// FederationProxy is the URL of the proxy for connections to peers, or "env" for HTTPS_PROXY.
	FederationProxy string
	// FederationWebCAFile names additional CAs for the ingresses of peers, and for the proxy.
	FederationWebCAFile string

	APITLSCertFile string
	APITLSKeyFile  string
	CACertFile     string
	CAKeyFile      string
	SealKeyFile    string
	SealKeyCommand string
	GossipKeyFile  string

	OpenAIBaseURL  string
	OpenAIKeyFile  string
	BuiltinBackend string
	// ModelKeyCommandsFile defines the commands that print short-lived keys for model backends.
	ModelKeyCommandsFile string

	// ToolNetworks are private networks, with optional ports, that tenants' tools and webhooks may reach.
	ToolNetworks []string
	// ToolProxy is off, address or name: whether tools and webhooks use the machine's proxy, and how.
	ToolProxy string
	// OutboundCAFile holds further authorities for model backends, issuers, S3, collectors, webhooks and tools.
	OutboundCAFile string
	// TrustedProxies are the addresses and networks of reverse proxies in front of the API.
	TrustedProxies []string

	LogLevel        string
	LogFormat       string
	OTLPEndpoint    string
	OTLPHeadersFile string
	OTLPContent     bool
	PostgresURLFile string
	// NoPostgresBackfill turns the setting postgres-backfill off.
	NoPostgresBackfill bool
	// PostgresContent requires PostgresURLFile.
	PostgresContent bool

	// Timing is standard or fast; fast shortens the timeouts of raft, gossip and sessions to about a third.
	Timing          string
	CertificateLife time.Duration

	Workers      int
	SessionTTL   time.Duration
	DrainTimeout time.Duration
	// FinalizeAfter is how long after its last member's upgrade a cluster moves to the new store version by itself.
	FinalizeAfter time.Duration
	DiskFloor     Bytes
	MemoryLimit   Bytes
	GCPercent     int

	// Providers are model backends, and ToolKinds kinds of tools by their names, that a program adds to
	// those of the node. All nodes of a cluster need the same. They can't be configured.
	Providers []model.Provider
	ToolKinds map[string]tool.Kind

	// CellFormats is cellformat.New, which lets the node read XLSX files. A program that leaves it
	// nil doesn't link the library for them. It can't be configured.
	CellFormats document.CellFormats

	// OwnsProcess says that the node is the only one in its process, so that it may change process-wide state: the limit
	// of open files, the garbage collector, and the log and the metrics sink of libraries. It can't be configured.
	OwnsProcess bool
	// Network carries the connections to other nodes; nil uses the machine's network. It can't be configured: tests use
	// it to cut connections.
	Network Network
	// Build describes this binary; it can't be configured.
	Build Build
	// StoreVersion is the highest store version that this binary supports; 0 means registry.StoreVersion. It can't be
	// configured: upgrade tests set another version.
	StoreVersion int
	// Logger receives the node's log; nil creates one from LogLevel and LogFormat that writes to standard error,
	// and drops lines rather than wait for it. A program that is to outlive the reader of its log has to handle SIGPIPE.
	Logger *zap.Logger
}

// Network carries the traffic that a node sends to other nodes, in its own cluster and elsewhere. Incoming traffic
// arrives at the node's listeners. Implementations must be safe for concurrent use.
type Network interface {
	// DialContext opens a connection like net.Dialer.DialContext. It blocks until the connection is open or ctx ends.
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	// Datagram carries one datagram to addr by calling send, which doesn't block: immediately, later, or never.
	Datagram(addr string, send func())
}

// Build identifies a binary.
type Build struct {
	Version   string `json:"version"`
	GitSHA    string `json:"git_sha"`
	Timestamp string `json:"timestamp"`
}

// FieldError reports an invalid setting.
type FieldError struct {
	Setting string // the flag's name, without dashes
	Reason  string
	Hint    string // what to do about it; may be empty
}

// Error names the setting by its key, flag and environment variable, because the user may have used any of them.
func (e *FieldError) Error() string {
	s := fmt.Sprintf("setting %s (--%s, %s): %s", Key(e.Setting), e.Setting, EnvName(e.Setting), e.Reason)
	switch e.Setting {
	case "drill", "end-drill", "allow", "from": // flags of restore and recover, with no key or variable
		s = fmt.Sprintf("--%s: %s", e.Setting, e.Reason)
	}
	if e.Hint != "" {
		s += "; " + e.Hint
	}
	return s
}

func refuse(setting, format string, args ...any) error {
	return &FieldError{Setting: setting, Reason: fmt.Sprintf(format, args...)}
}

// withDefaults fills in the settings that were left out.
func (o Options) withDefaults() Options {
	for _, s := range table {
		if s.Default != "" && s.isZero(&o) {
			if err := s.set(&o, s.Default); err != nil {
				panic("node: default of " + s.Name + ": " + err.Error()) // a bug in the table; a test sets every default
			}
		}
	}
	if o.TrustDomain == "" && o.Organization != "" {
		o.TrustDomain = defaultTrustDomain(o.Organization)
	}
	o.StoreVersion = cmp.Or(o.StoreVersion, registry.StoreVersion)
	if o.SessionTTL == 0 {
		o.SessionTTL = map[bool]time.Duration{true: 3 * time.Second, false: 10 * time.Second}[o.Timing == "fast"]
	}
	for _, a := range []struct{ listen, advertise *string }{
		{&o.APIListen, &o.APIAdvertise},
		{&o.FederationListen, &o.FederationAdvertise},
		{&o.ClusterListen, &o.ClusterAdvertise},
		{&o.GossipListen, &o.GossipAdvertise},
	} {
		if *a.advertise == "" {
			*a.advertise = dialable(*a.listen)
		}
	}
	return o
}

func defaultTrustDomain(organization string) string {
	return strings.ToLower(organization) + ".agentos.internal"
}

// dialable turns a listen address into one that others can dial: an unspecified host becomes the machine's own address.
func dialable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort(ownAddress(), port)
	}
	return listen
}

// settled returns o without the settings of a first start, if the data directory's node belongs to a cluster: they have no effect
// there, so they can't be wrong either.
func (o Options) settled() Options {
	if dir := o.withDefaults().DataDir; HoldsNode(dir) && !AwaitsJoin(dir) {
		o.Init, o.Join, o.JoinToken, o.JoinTokenFile, o.JoinSecretFile = false, nil, "", "", ""
	}
	return o
}

// explicit returns v, or "" if v is the setting's default.
func explicit(v, setting string) string {
	if s, ok := Lookup(setting); ok && v == s.Default {
		return ""
	}
	return v
}
