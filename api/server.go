package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentcheck"
	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/drill"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tenancy/ownership"
)

const (
	modelBody = 32 << 20
	maxHeader = 64 << 10
	// StackBPrefix is a second path prefix for the whole API, so that both stacks can be served under separate names.
	StackBPrefix = request.StackBPrefix
)

// Options are the services behind the API. All of them are required unless noted otherwise.
type Options struct {
	Store   storage.Store
	Tenants Tenants
	// Replica brings Store up to date; nil means that Store never lags.
	Replica Replica
	// Issuers are the issuers whose tokens are accepted.
	Issuers *oidc.Issuers
	// Runs changes runs, and RunQueries reads them.
	Runs       *service.Service
	RunQueries *query.Service
	History    *history.Service
	ToolQueue  *toolqueue.Service
	Chats      *chat.Service
	Replays    *replay.Service
	Resumes    *resume.Service
	Deletions  *deletion.Service
	Events     *event.Hub
	Catalog    *agent.Catalog
	// ToolLogins logs in to MCP servers that use OAuth.
	ToolLogins *toolauth.Service
	// AgentChecker tries outside agents for their sellers.
	AgentChecker agentcheck.Checker
	// Budgets stores the budgets of principals, users and agents.
	Budgets *budget.Service
	// Webhooks stores who is told of runs, and tells them.
	Webhooks *webhook.Service
	// Schedules stores when runs are to be created, and creates them.
	Schedules *schedule.Service
	// Feed knows which runs the PostgreSQL copy lacks.
	Feed *feed.Service
	// Files stores what messages refer to.
	Files      *file.Service
	FileBucket *bucket.Service
	Memory     *memory.Store
	Models     Models
	// Backends stores the model backends that are connected while nodes run.
	Backends *backend.Backends
	// Drill is nil unless the cluster is one.
	Drill *drill.State
	// Backups stores where backups are written, and writes them.
	Backups *backup.Targets
	// Rulesets and Prices govern the use of models.
	Rulesets *policy.Rulesets
	Prices   *meter.Prices
	Cluster  Cluster
	Peerings Peerings
	// Routes stores the tenants' rules for placing runs, Placement applies them.
	Routes    *placement.Routes
	Placement *placement.Placer
	Peers     peerings.Peers
	Checks    Checks
	// Introductions lets organisations find each other through a common partner.
	Introductions *introduction.Service
	// Seller manages this cluster's offers, and Offered lists those of other organisations.
	Seller  *offer.Seller
	Offered *offer.Catalog
	// Ledger holds the receipts and statements of runs between organisations.
	Ledger *ledger.Service
	// Federation is what the federation listener needs; nil means that there is none.
	Federation *Federation
	// Executor accepts runs that other organisations forward.
	Executor *forward.Executor
	// OpenAI converts requests and responses in OpenAI's wire format.
	OpenAI models.OpenAI
	// Anthropic converts requests and responses in Anthropic's Messages format.
	Anthropic models.Anthropic
	// Responses serves OpenAI's Responses API.
	Responses models.Responses
	// A2A speaks the Agent2Agent protocol.
	A2A runs.A2A
	// MCP serves agents as tools of the Model Context Protocol.
	MCP runs.MCP
	// BackendOutcomes returns the results of each member's last model calls, by stack id and backend. With
	// thorough, members try again the backends that they couldn't reach. It may be nil.
	BackendOutcomes func(ctx context.Context, thorough bool) map[string]map[string]route.Outcome
	// BackendGaps returns the backends that some members can't use. It may be nil.
	BackendGaps func(context.Context) []eligibility.Gap
	// Received counts a peer's forward as accepted or refused. It may be nil.
	Received func(organization, outcome string)
	// Denials records refusals in the audit; nil means that they are not audited.
	Denials interface{ Refused(audit.Record) }
	// AuditRetention decides how long audit records are kept.
	AuditRetention *audit.Retention
	// Observe is called for every answered request; it may be nil.
	Observe func(Observation)
	// Dependencies checks what readiness depends on, and returns the results by name; it may be nil.
	Dependencies func(ctx context.Context) map[string]error
	// Behind returns an error while this node doesn't learn what happens in its cluster, so that nobody should wait here. Diverged
	// returns one if its data is wrong, so that it serves only the state of the cluster. Both answer from memory, and may be nil.
	Behind, Diverged func() error
	// CheckClock returns an error if this node's clock is wrong, so that the node can judge no credential
	// and no deadline. It waits briefly after the clock has stepped, and may be nil.
	CheckClock func(ctx context.Context) error
	// About describes this node.
	About About
	// Recover issues a platform administrator's key to whoever can use the node's socket, and revokes all others if asked to. Nil means that
	// there is no socket.
	Recover func(ctx context.Context, correlationID string, revokeOthers bool) (*tenancy.Recovered, uint64, error)
	// Rekey takes a new seal key from whoever can use the node's socket. Nil means that there is no socket.
	Rekey func(ctx context.Context, correlationID string, r cluster.RekeyRequest) (*cluster.RekeyResponse, error)
	// Secrets lists the secrets that only their sources can replace. Nil means that there are none.
	Secrets func(ctx context.Context, r storage.Read) ([]secret.Listed, uint64, error)
	// AdminApart removes the admin routes from the public listener; only the admin listener then serves them.
	AdminApart bool
	// AdminPort is the port of the admin listener, which the public one names when it refuses an admin route.
	AdminPort string
	// AllowedOrigins are the origins whose web pages may call the public listener from a browser; "*" stands for all.
	AllowedOrigins []string
	// BodyMemory is how many bytes all request bodies in progress may use together beyond the first MiB of each; 0 means
	// DefaultBodyMemory. A body with many JSON values counts as more than its length.
	BodyMemory int64
	// MediumBodyMemory is the same for the first MiB of bodies above 64 KiB; 0 means no limit.
	MediumBodyMemory int64
	// Turns limits the long computations of requests; nil means a queue of the Server's own.
	Turns  *turns.Queue
	Logger *zap.Logger
}

// DefaultBodyMemory is enough for eight bodies of the maximum size, six of them from one tenant.
const DefaultBodyMemory = 8 * modelBody

// Observation is one answered request, for metrics.
type Observation struct {
	Method, Template string
	Status           int
	Code             fault.Code // "" for a success
	Duration         time.Duration
}

// Server serves the HTTP API. It is safe for concurrent use.
type Server struct {
	o      Options
	log    *zap.Logger
	public *router
	admin  *router
	// federation serves nodes of other organisations.
	federation *router
	// joining serves nodes that aren't cluster members yet.
	joining *router
	// socket serves who owns the node's data directory.
	socket *router
	routes []Route
	pages  func() (map[string]*page, error) // by path; loaded on first use

	node     request.Node
	services handlerServices
	fetches  *request.StreamRegistry // of tool workers

	guard    ownership.Guard
	reads    trust.ForwardTokenCache
	refusals *zaplog.Limiter // limits the log lines about peers that are refused without a reason in the response

	draining   atomic.Bool
	waitsEnded atomic.Bool

	refuseAll func() error // see WaitingOptions.RefuseAll
}

// New returns a Server that uses the services in o.
func New(o Options) (*Server, error) {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	for _, check := range []*func() error{&o.Behind, &o.Diverged} {
		if *check == nil {
			*check = func() error { return nil }
		}
	}
	if o.CheckClock == nil {
		o.CheckClock = func(context.Context) error { return nil }
	}
	o.BodyMemory = cmp.Or(o.BodyMemory, DefaultBodyMemory)
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := newServer(o, o.Cluster)

	var err error
	s.routes = apiRoutes
	public, admin := s.pageRoutes(), s.pageRoutes()
	for _, r := range s.routes {
		if !r.Admin || !o.AdminApart {
			public = append(public, r)
		}
		if r.forOperators() {
			admin = append(admin, r)
		}
	}
	if s.public, err = newRouter(public); err != nil {
		return nil, err
	}
	if s.admin, err = newRouter(admin); err != nil {
		return nil, err
	}
	if s.federation, err = newRouter(federationRoutes); err != nil {
		return nil, err
	}
	if s.socket, err = newRouter(slices.Concat(socketRoutes, s.readableAtSocket())); err != nil {
		return nil, err
	}
	s.joining, err = newRouter(joinRoutes)
	return s, err
}

// newServer returns a Server without routes.
func newServer(o Options, joins Joins) *Server {
	s := &Server{
		o: o, log: o.Logger, pages: sync.OnceValues(loadPages), refusals: zaplog.NewLimiter(time.Minute),
		fetches: request.NewStreamRegistry(o.About.maxFetches()),
		guard:   ownership.Guard{ownership.Run: o.RunQueries, ownership.File: o.Files, ownership.Response: o.Responses},
		node: request.Node{
			Store: o.Store, Tenants: o.Tenants, Behind: o.Behind, Log: o.Logger,
			Turns:        cmp.Or(o.Turns, turns.New(turns.Options{})),
			Streams:      request.NewStreamRegistry(o.About.maxStreams()),
			LargeBodies:  request.BodyPool{Limit: o.BodyMemory},
			MediumBodies: request.BodyPool{Limit: o.MediumBodyMemory},
		},
	}
	s.connect(joins)
	return s
}

// validate returns an error that names a missing service, so that it's noticed at startup and not by the first request that needs
// it.
func (o *Options) validate() error {
	optional := []string{"Drill", "Federation", "Denials", "Logger", "Replica", "Turns"}

	// Every other pointer or interface is a required service, so that a new one can't be forgotten here.
	for field, value := range reflect.ValueOf(*o).Fields() {
		if value.Kind() == reflect.Interface {
			value = value.Elem()
		}

		missing := !value.IsValid() || (value.Kind() == reflect.Pointer && value.IsNil())
		if missing && !slices.Contains(optional, field.Name) {
			return fmt.Errorf("api: Options.%s is missing", field.Name)
		}
	}
	return nil
}

// Handler serves the public listener.
func (s *Server) Handler() http.Handler {
	return s.browserPages(s.handler(s.public))
}

// AdminHandler serves the admin listener: the routes for administrators, the routes for viewers,
// and the routes that need no scope.
func (s *Server) AdminHandler() http.Handler { return s.handler(s.admin) }

// HTTP returns a server with the timeouts that this API needs: slow request headers time out, long streams don't.
func HTTP(h http.Handler, log *zap.Logger) *http.Server {
	log = cmp.Or(log, zap.NewNop())
	std, _ := zap.NewStdLogAt(log.Named("library"), zap.DebugLevel)
	return &http.Server{
		Handler: connlimit.Handler(h), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: maxHeader, ErrorLog: std,
		ConnContext: connlimit.ConnContext,
	}
}

// Refuse rejects new work from now on, and readiness reports it. Reads and event streams continue.
func (s *Server) Refuse() { s.draining.Store(true) }

// Drain rejects new work like Refuse, and ends the event streams gracefully, each after a complete frame. It returns when all
// streams have ended, or when ctx ends. Tool workers that wait for calls are sent to other nodes.
func (s *Server) Drain(ctx context.Context) {
	s.Refuse()
	s.fetches.Drain(ctx)
	s.node.Streams.Drain(ctx)
}

// EndWaits cuts the calls of agents as models whose runs are unfinished, because no node is left that
// could continue them. It cancels no run, so a repeated call finds its run after a restart.
func (s *Server) EndWaits() { s.waitsEnded.Store(true) }

// Streams returns the number of open event streams.
func (s *Server) Streams() int { return s.node.Streams.Len() }

// ReserveBody reserves n bytes for a tenant's request that another handler of this node reads, such as a
// form of the console, but at most half of the tenant's share. The caller releases them once it has responded.
func (s *Server) ReserveBody(tenantID string, n int64) (release func(), err error) {
	return s.node.ReserveBody(tenantID, n)
}
