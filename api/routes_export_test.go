package api

import (
	"slices"

	"github.com/nexixai/agentos/tenancy/ownership"
)

// Routes returns all routes of the API: the operations in its documents.
func (s *Server) Routes() []Route { return s.routes }

// FederationRoutes returns the routes that FederationHandler serves.
func (s *Server) FederationRoutes() []Route { return federationRoutes }

// JoinRoutes returns the routes that JoinHandler serves.
func (s *Server) JoinRoutes() []Route { return joinRoutes }

// SocketRoutes returns the routes that only SocketHandler serves.
func (s *Server) SocketRoutes() []Route { return socketRoutes }

// RemoveOwnership seeds a bug: one route admits a member, and serves it as if only its scopes counted.
func (s *Server) RemoveOwnership(r Route, principalID string) (err error) {
	routes := slices.Clone(s.routes)
	i := slices.IndexFunc(routes, func(o Route) bool { return o.Method == r.Method && o.Template == r.Template })
	routes[i].Members, routes[i].serve = ownership.Filtered, func(c *call) error {
		if auth := *c.Auth; auth.Principal.ID == principalID {
			auth.Roles, c.Auth = nil, &auth
		}
		return r.serve(c)
	}
	s.public, err = newRouter(routes)
	return err
}
