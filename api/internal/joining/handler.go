// Package joining has the handlers through which a machine becomes a member of the cluster. Their
// callers have no credential of the API.
package joining

import (
	"github.com/nexixai/agentos/api/internal/request"
)

// Services are all that the handlers of this package can reach.
type Services struct {
	Joins Joins
}

// Handler serves one request for a new member.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }
