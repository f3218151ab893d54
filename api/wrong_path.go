package api

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/api/internal/request"
)

// unsupportedRoutes match the requests for those of OpenAI's routes that its clients use beside Responses.
var unsupportedRoutes = []struct {
	request *regexp.Regexp
	message string
}{
	{
		regexp.MustCompile(`^POST /v1/conversations(/|$)|^\w+ /v1/conversations/[^/]+/items`),
		"OpenAI's conversations are not supported; use previous_response_id, or send the history as input.",
	},
	{
		regexp.MustCompile(`^POST /v1/responses/input_tokens$`),
		"Token counting is not supported for the Responses API; use POST /v1/messages/count_tokens with messages.",
	},
	{regexp.MustCompile(`^POST /v1/responses/compact$`), "Compacting responses is not supported; shorten the input in the client."},
	{regexp.MustCompile(`^\w+ /v1/responses/[^/]+/input_items$`), "Listing the input items of a response is not supported."},
	{regexp.MustCompile(`^\w+ /v1/responses/[^/]+/cancel$`), "Canceling a response is not supported; close its connection instead."},
}

// unsupportedRoute returns the message for a request that only OpenAI serves, or "".
func unsupportedRoute(method, path string) string {
	for _, r := range unsupportedRoutes {
		if r.request.MatchString(method + " " + path) {
			return r.message
		}
	}
	return ""
}

// a2aBase matches the base URL of a public card, which clients mistake for the endpoint.
var a2aBase = regexp.MustCompile(`^/a2a/[\w.-]{1,128}/([\w.-]{1,128}(?:` + request.WholeVerb + `)?)/?$`)

// meantPath returns a sentence that names the path which a client with a wrong base URL has meant, or "".
func (rt *router) meantPath(method, path string) string {
	if match := a2aBase.FindStringSubmatch(path); match != nil && method == http.MethodPost {
		return " This path is for the agent card; the JSON-RPC endpoint is /a2a/" + match[1] + "."
	}
	path = strings.TrimSuffix(path, "/")
	for _, other := range []struct{ path, advice string }{
		{path, "Remove the trailing slash."},
		{"/v1" + path, "Add /v1 to the base URL."},
		{strings.TrimPrefix(path, "/v1"), "Remove /v1 from the base URL."},
	} {
		if !strings.HasPrefix(other.path, "/") {
			continue
		}
		route, _, allowed := rt.find(method, other.path)
		if route == nil && len(allowed) > 0 {
			route, _, _ = rt.find(allowed[0], other.path)
		}
		if route != nil {
			return " Did you mean " + route.Template + "? " + other.advice
		}
	}
	return ""
}
