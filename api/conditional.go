package api

import (
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// maxPrecondition limits the length of the ETags that a request may name, in bytes, because they become part of a store command.
const maxPrecondition = 1 << 10

// preconditions reads the headers that make a change conditional (RFC 9110, section 13). They are
// evaluated by the command that makes the change. What can't be understood is refused: a change that
// ignored it would overwrite what the headers protect.
func (c *call) preconditions() error {
	match, none := c.r.Header.Values("If-Match"), c.r.Header.Values("If-None-Match")
	putsByPost := c.served.Template == "/v1/federation/offers" || c.served.Template == "/v1/agents/{agent_id}:revert"
	changes := c.r.Method != http.MethodPost || putsByPost
	switch {
	case c.served.Method == http.MethodGet, !changes, len(match)+len(none) == 0:
		return nil
	case len(none) > 0 && len(match) > 0:
		return fault.Invalid("If-None-Match", "If-None-Match must not be combined with If-Match.")
	case len(none) > 1 || len(none) == 1 && strings.TrimSpace(none[0]) != "*":
		return fault.Invalid("If-None-Match", "If-None-Match must be * on a write request.")
	case len(none) > 0:
		c.etags = tenancy.NoEdition
	default:
		etags, ok := parseIfMatch(strings.Join(match, ","))
		if !ok || len(etags) > maxPrecondition {
			return fault.Invalid("If-Match", "If-Match must be * or an ETag from an earlier response.")
		}
		c.etags = etags
	}
	return nil
}

// parseIfMatch returns the ETags that a value of If-Match names, with commas between them. Tags may lack their quotes, and weak ones count as well:
// proxies that compress answers make strong ones weak.
func parseIfMatch(value string) (string, bool) {
	if strings.TrimSpace(value) == tenancy.AnyEdition {
		return tenancy.AnyEdition, true
	}
	var etags []string
	for tag := range strings.SplitSeq(value, ",") {
		tag = strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`)
		if tag == "" || tag == tenancy.AnyEdition {
			return "", false
		}
		etags = append(etags, tag)
	}
	return strings.Join(etags, ","), true
}

// edition sets the ETag of a definition that was changed last at updated. A zero time stands for one that nobody can change, or whose time of
// change isn't known.
func (c *call) edition(updated time.Time) {
	if !updated.IsZero() {
		c.w.Header().Set("ETag", `"`+tenancy.Edition(updated)+`"`)
	}
}
