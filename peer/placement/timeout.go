package placement

import (
	"bytes"

	"github.com/nexixai/agentos/storage"
)

// MayAdoptTimeout reports whether a route with adopt_timeout may match the runs of a tenant's agent. It
// reports true if the routes can't be read.
func (c *Commands) MayAdoptTimeout(r storage.Reader, tenantID, agentID string) bool {
	found := false
	err := r.Scan(storage.Prefix(c.table.Key(tenantID, "")), func(key string, raw []byte) bool {
		if !bytes.Contains(raw, []byte(`"adopt_timeout"`)) { // saves decoding the pinned schemas
			return true
		}

		route, err := c.table.Decode(key, raw)
		if err == nil && route.AdoptTimeout {
			found = route.Match.AgentID == "" || route.Match.AgentID == agentID
		}
		return !found
	})
	return found || err != nil
}
