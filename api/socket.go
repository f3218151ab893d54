package api

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/admin"
	"github.com/nexixai/agentos/api/internal/joining"
	"github.com/nexixai/agentos/peer/cluster"
)

// socketRoutes are the routes that only the socket in the node's data directory serves. Whoever can open it owns the store, so that a
// credential would prove nothing more.
var socketRoutes = []Route{
	{Method: "POST", Template: "/v1/admin:recover", Open: true, wait: never, serve: by(admin.Handler.RecoverAdmin)},
	{
		Method: "POST", Template: cluster.CreateSetupPath, Open: true, MaxBody: cluster.MaxCreateSetupBody, wait: never,
		serve: by(joining.Handler.CreateSetup),
	},
	{Method: "POST", Template: cluster.RekeyPath, Open: true, wait: never, serve: by(admin.Handler.Rekey)},
}

// SocketHandler serves the socket in the node's data directory: what needs no credential elsewhere, the state of the cluster, the
// recovery of an administrator's key, the files for a new node, and a new seal key.
func (s *Server) SocketHandler() http.Handler { return s.handler(s.socket) }

// readableAtSocket returns the routes of the API that the socket serves too.
func (s *Server) readableAtSocket() (out []Route) {
	for _, r := range s.routes {
		if r.Open || r.showsCluster() || r.listsSecrets() {
			r.Open, r.Scope = true, ""
			out = append(out, r)
		}
	}
	return out
}

// listsSecrets reports whether r lists the secrets, which operators need after they have revoked all keys.
func (r *Route) listsSecrets() bool { return r.Method == "GET" && r.Template == secretsPath }
