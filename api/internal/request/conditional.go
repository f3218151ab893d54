package request

import (
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// maxPrecondition limits the length of the ETags that a request may name, in bytes, because they
// become part of a store command.
const maxPrecondition = 1 << 10

// ReadPreconditions reads the headers that make a change conditional (RFC 9110, section 13). The
// command that makes the change evaluates the conditions. A header that can't be understood is
// refused: a change that ignored the header would overwrite what the header protects.
func (c *Call) ReadPreconditions() error {
	match, none := c.Request.Header.Values("If-Match"), c.Request.Header.Values("If-None-Match")
	putsByPost := c.Route.Template == "/v1/federation/offers" || c.Route.Template == "/v1/agents/{agent_id}:revert"
	changes := c.Request.Method != http.MethodPost || putsByPost
	noneIsWildcard := len(none) == 1 && strings.TrimSpace(none[0]) == "*"
	switch {
	case c.Route.Method == http.MethodGet, !changes, len(match)+len(none) == 0:
		return nil
	case len(none) > 0 && len(match) > 0:
		return fault.Invalid("If-None-Match", "If-None-Match must not be combined with If-Match.")
	case len(none) > 0 && !noneIsWildcard:
		return fault.Invalid("If-None-Match", "If-None-Match must be * on a write request.")
	case len(none) > 0:
		c.ETags = tenancy.NoEdition
	default:
		etags, ok := parseIfMatch(strings.Join(match, ","))
		if !ok || len(etags) > maxPrecondition {
			return fault.Invalid("If-Match", "If-Match must be * or an ETag from an earlier response.")
		}
		c.ETags = etags
	}
	return nil
}

// parseIfMatch returns the ETags that a value of If-Match names, with commas between them. Tags may
// lack their quotes. Weak tags count as well, because proxies that compress responses make strong
// tags weak.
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

// SetEdition sets the ETag of a definition that was changed last at updated. A zero time stands for a
// definition that nobody can change, or whose time of change isn't known.
func (c *Call) SetEdition(updated time.Time) {
	if !updated.IsZero() {
		c.Writer.Header().Set("ETag", `"`+tenancy.Edition(updated)+`"`)
	}
}

// NotModifiedSince responds with 304 if the client's copy isn't older than modified. If-None-Match
// takes precedence (RFC 9110, section 13.1.3).
func (c *Call) NotModifiedSince(modified time.Time) bool {
	since, err := http.ParseTime(c.Request.Header.Get("If-Modified-Since"))
	if err != nil || c.Request.Header.Get("If-None-Match") != "" || modified.Truncate(time.Second).After(since) {
		return false
	}
	c.Wrote, c.Status = true, http.StatusNotModified
	c.Writer.WriteHeader(http.StatusNotModified)
	return true
}

// NotModified responds with 304 if the client already has the content that etag stands for (RFC 9110,
// section 13.1.2).
func (c *Call) NotModified(etag string) bool {
	for _, tag := range CommaList(c.Request.Header.Values("If-None-Match")) {
		if tag == "*" || strings.TrimPrefix(tag, "W/") == etag {
			c.Wrote, c.Status = true, http.StatusNotModified
			c.Writer.WriteHeader(http.StatusNotModified)
			return true
		}
	}
	return false
}
