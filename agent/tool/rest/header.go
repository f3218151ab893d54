package rest

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
)

// maxHeader limits the value of a header argument, in bytes.
const maxHeader = 8 << 10

// These expressions match the results of headerKey.
var (
	credentialHeader = regexp.MustCompile(`auth($|[^o]|ori[sz])|cookie|secret|passw|credential|signature|session|jwt|bearer`)
	// A token or a key is a credential, unless its name says that it marks a position or a request.
	tokenHeader  = regexp.MustCompile(`token|key($|-)`)
	markerHeader = regexp.MustCompile(`pag(e|ing|ination)|next|continu|cursor|sync|(^|-)lock|partition|idempoten`)
	// routingHeader changes a request's method, its target, or the user for whom it acts.
	routingHeader = regexp.MustCompile(
		`method|override|impersonat|on-behalf|(^|-)(host|sudo|run-as|as-user)$|^(x-)?(original|rewrite|remote)-`)
	// ownHeader is set by the node, or decides how a body is read.
	ownHeader = regexp.MustCompile(`^(content-type|(content|accept)-encoding|idempotency-key|traceparent|x-correlation-id)$`)
)

// headerKey returns the same key for names that CGI and its descendants can't tell apart.
func headerKey(name string) string {
	return hyphens.Replace(strings.ToLower(name))
}

var hyphens = strings.NewReplacer("_", "-", ".", "-")

// isCredential reports whether a header is configured, or has the name of a credential.
func (c *Config) isCredential(name string) bool {
	key := headerKey(name)
	for configured := range c.Headers {
		if headerKey(configured) == key {
			return true
		}
	}

	isToken := tokenHeader.MatchString(key) && !markerHeader.MatchString(key)
	return isToken || credentialHeader.MatchString(key)
}

// CheckHeaderArgument refuses a header that a model must not set.
func (c *Config) CheckHeaderArgument(name string) error {
	key := headerKey(name)
	switch {
	case !httpguts.ValidHeaderFieldName(name): // it isn't quoted, because it may include a value
		return fault.Invalid("arguments", "Each header argument must be a single header's name, without a value.")
	case c.isCredential(name):
		return fault.Invalid("arguments", "The header %.100q must not be an argument: it is configured, or carries a credential.", name)
	case tool.RefusedHeader(key), routingHeader.MatchString(key), ownHeader.MatchString(key):
		return fault.Invalid("arguments", "The header %.100q must not be an argument: it is reserved.", name)
	}
	return nil
}

func (c *Config) checkResponseHeaders() error {
	const field = "tool.config.response_headers"
	if len(c.ResponseHeaders) > maxNames {
		return fault.Invalid(field, "config.response_headers must have at most %d names.", maxNames)
	}

	for _, name := range c.ResponseHeaders {
		if !httpguts.ValidHeaderFieldName(name) {
			return fault.Invalid(field, "Each entry of config.response_headers must be a single header's name, without a value.")
		}
		if c.isCredential(name) || headerKey(name) == "host" {
			return fault.Invalid(field, "The response header %.100q must not be Host, be configured, or carry a credential.", name)
		}
	}
	return nil
}

// setHeaders collects the arguments that are sent as headers.
func (c *call) setHeaders(args arguments) error {
	c.header = make(http.Header)
	for name, argument := range c.operation.Arguments {
		if !argument.Header || absent(args[name]) {
			continue
		}

		values, err := texts(name, args[name])
		if err != nil {
			return err
		}

		value := strings.Join(values, ",")
		if len(value) > maxHeader || !httpguts.ValidHeaderFieldValue(value) {
			return fault.Invalid("input."+name, "The argument %s is a header, so it must be one line of at most %d bytes.", name, maxHeader)
		}

		// HTTP drops the spaces around a value, so the API would take the caller "ann " for "ann".
		if slices.Contains(c.bound, name) && value != strings.TrimSpace(value) {
			return fault.Invalid("input."+name, "The bound header %s must not begin or end with a space.", name)
		}
		c.header.Set(c.operation.Parameter(name), value)
	}
	return nil
}
