package api

import (
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
)

// socketRoutes are the routes that only the socket in the node's data directory serves. Whoever can open it owns the store, so that a
// credential would prove nothing more.
var socketRoutes = []Route{
	{Method: "POST", Template: "/v1/admin:recover", Open: true, wait: never, serve: (*call).recoverAdmin},
	{
		Method: "POST", Template: cluster.CreateSetupPath, Open: true, MaxBody: cluster.MaxCreateSetupBody, wait: never,
		serve: (*call).createSetup,
	},
	{Method: "POST", Template: cluster.RekeyPath, Open: true, wait: never, serve: (*call).rekey},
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

// showsCluster reports whether r returns the state of the cluster, which operators need when nothing else works.
func (r *Route) showsCluster() bool { return r.Method == "GET" && r.Template == "/v1/admin/cluster" }

// recoverAdmin issues a platform administrator's key; its secret is only returned once.
func (c *call) recoverAdmin() error {
	var in struct {
		RevokeOthers bool `json:"revoke_others"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	if c.s.o.Recover == nil {
		return fault.New(fault.NotFound, "There is no such path.")
	}
	r, index, err := c.s.o.Recover(c.ctx(), c.correlationID, in.RevokeOthers)
	return c.result(index, err, http.StatusCreated, member{"", r})
}
