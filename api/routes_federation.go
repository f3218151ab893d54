package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/propagation"
	"github.com/nexixai/agentos/tenancy"
)

// joinRoutes are the routes that the cluster listener serves to nodes that aren't members yet.
var joinRoutes = []Route{
	{
		Method: "POST", Template: cluster.JoinPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never,
		serve: by(joining.Handler.JoinCluster),
	},
	{
		Method: "POST", Template: cluster.InitPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never,
		serve: by(joining.Handler.InitCluster),
	},
	{
		Method: "POST", Template: cluster.SetupPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never,
		serve: by(joining.Handler.SendSetup),
	},
}

// JoinHandler serves the join requests of new nodes, which need no certificate.
func (s *Server) JoinHandler() http.Handler { return s.handler(s.joining) }

// forwardBodySize is the maximum body size for a run that a peer forwards, in bytes: the create request, and the journal so far.
const forwardBodySize = 2 << 20

// federationRoutes are the routes of the federation listener, which only serves nodes of other
// organisations. An Open route needs no certificate, a Node route is for any admitted peer. Every
// other route acts on behalf of a tenant, and needs a forward token with the route's scope.
// Handlers find the calling node in Call.Peer, and the tenant, the principal and the rights in
// Call.Auth, as on the other listeners.
var federationRoutes = []Route{
	{
		Method: "POST", Template: "/v1/federation/runs:forward", Scope: tenancy.RunsCreate, MaxBody: forwardBodySize,
		takes: true, serve: by(federation.Handler.AcceptRun),
	},
	{
		Method: "POST", Template: "/v1/federation/events:ingest", Scope: tenancy.EventsIngest, MaxBody: ingestBody,
		serve: by(federation.Handler.IngestEvents),
	},
	at("GET", "/v1/federation/runs/{run_id}", tenancy.RunsRead, federation.Handler.ForwardedRun),
	at("GET", "/v1/federation/runs/{run_id}/events", tenancy.RunsRead, federation.Handler.ForwardedEvents),
	at("POST", "/v1/federation/runs/{run_id}:cancel", tenancy.RunsCancel, federation.Handler.CancelForwarded).waits(unlessDiskFull),
	at("POST", "/v1/federation/runs/{run_id}:conclude", tenancy.RunsRead, federation.Handler.ConcludeForwarded),
	at("POST", "/v1/federation/runs/{run_id}/calls/{tool_call_id}:resolve", tenancy.RunsRead, federation.Handler.ResolveForwarded),
	{
		Method: "PUT", Template: "/v1/federation/runs/{run_id}/files/{file_id}", Scope: tenancy.RunsCreate,
		MaxBody: file.PieceBytes, serve: by(federation.Handler.ReceivePiece),
	},
	at("GET", "/v1/federation/runs/{run_id}/files/{file_id}", tenancy.RunsRead, federation.Handler.SendResult),
	{Method: "POST", Template: "/v1/federation/runs:notify", Node: true, serve: by(federation.Handler.NotifyRuns)},
	{Method: "POST", Template: propagation.Path, Node: true, serve: by(federation.Handler.ReceiveDeletion)},
	{Method: "POST", Template: ledger.SyncPath, Node: true, MaxBody: ledger.MaxRequest, serve: by(federation.Handler.SyncLedger)},
	{Method: "POST", Template: check.WayBackPath, Node: true, wait: never, serve: by(federation.Handler.ProbeWayBack)},
	{Method: "GET", Template: "/v1/federation/health", Open: true, serve: (*call).federationHealth},
	{Method: "POST", Template: pairing.JoinPath, Open: true, MaxBody: pairing.MaxJoinBody, serve: by(federation.Handler.JoinPeering)},
	{
		Method: "POST", Template: introduction.MessagePath, Node: true, MaxBody: introduction.MaxMessage,
		serve: by(federation.Handler.TakeIntroduction),
	},
	peerNode(introduction.CardsPath, federation.Handler.PeerCards),
	peerNode(offer.Path, federation.Handler.PublishedOffers),
	peerNode("/v1/peer/info", capabilities.Handler.PeerInfo),
	peerNode("/v1/federation/peer", capabilities.Handler.PeerInfo),
	peerNode("/v1/peer/capabilities", capabilities.Handler.PeerCapabilities).waits(ifPossible),
	peerNode("/v1/federation/peer/capabilities", capabilities.Handler.PeerCapabilities).waits(ifPossible),
}

// FederationHandler serves the federation listener. It relies on TLS having verified every certificate that a client presents.
func (s *Server) FederationHandler() http.Handler { return s.handler(s.federation) }
