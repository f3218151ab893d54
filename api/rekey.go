package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
)

const secretsPath = "/v1/admin/cluster/secrets"

// rekey takes a new seal key from the owner of the socket.
func (c *call) rekey() error {
	var in cluster.RekeyRequest
	if err := c.body(&in); err != nil {
		return err
	}
	if c.s.o.Rekey == nil {
		return fault.New(fault.NotFound, "There is no such path.")
	}

	response, err := c.s.o.Rekey(c.ctx(), c.correlationID, in)
	return c.result(0, err, http.StatusOK, member{"", response})
}

// listsSecrets reports whether r lists the secrets, which operators need after they have revoked all keys.
func (r *Route) listsSecrets() bool { return r.Method == "GET" && r.Template == secretsPath }

// listSecrets lists the secrets that only their sources can replace. The response has no pages, because
// each page would have to read all tenants again to put administrators' keys first.
func (c *call) listSecrets() error {
	read, err := c.read()
	if err != nil {
		return err
	}

	list := c.s.o.Secrets
	if list == nil {
		list = func(context.Context, storage.Read) ([]secret.Listed, uint64, error) { return nil, 0, nil }
	}

	secrets, index, err := list(c.ctx(), read)
	return c.result(index, err, http.StatusOK, member{"secrets", append([]secret.Listed{}, secrets...)})
}
