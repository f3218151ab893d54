package openapi

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(item string) bool { return strings.EqualFold(item, s) })
}

func (o *Options) sendsHeader(name string) bool { return containsFold(o.Headers, name) }

// hasQuery reports whether a URL has a query parameter.
func hasQuery(address, name string) bool {
	_, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // it returns those that are valid
	return values.Has(name)
}

// serverURL returns the URL of the first of a list of servers, with the defaults of its variables.
func serverURL(servers *node) string {
	if len(servers.list()) == 0 {
		return ""
	}
	first := servers.items[0]
	server := openapi3.Server{URL: prose(first.get("url").text())}
	names, _ := server.ParameterNames() // a malformed URL stays as it is
	var pairs []string
	for _, name := range names {
		pairs = append(pairs, "{"+name+"}", prose(first.get("variables").get(name).get("default").text()))
	}
	return strings.TrimRight(strings.NewReplacer(pairs...).Replace(server.URL), "/")
}

// Server returns the base URL that the document names, which may be relative or "". It is only a
// suggestion: a document must not decide where credentials are sent.
func (d *Document) Server() string {
	base := strings.TrimRight(d.root.get("basePath").text(), "/")
	if host := d.root.get("host").text(); host != "" {
		base = append(d.root.get("schemes").texts(), "https")[0] + "://" + host + base
	}
	return cmp.Or(serverURL(d.root.get("servers")), base)
}

// checkServer refuses an operation that is served elsewhere than the rest of the API.
func (c *conversion) checkServer() {
	own := cmp.Or(serverURL(c.source.node.get("servers")), serverURL(c.source.item.get("servers")))
	if own != "" && own != c.doc.Server() && !strings.HasSuffix(strings.TrimRight(c.options.URL, "/"), own) {
		c.fail("it has its own server, %.200s; import it as another tool with that URL", own)
	}
}

func (d *Document) securitySchemes() *node {
	return cmp.Or(d.root.get("components").get("securitySchemes"), d.root.get("securityDefinitions"))
}

// checkSecurity warns if the configured credentials meet none of the operation's alternative
// requirements, and refuses it if all of them need a cookie.
func (c *conversion) checkSecurity() {
	root := c.doc.root
	schemes := c.doc.securitySchemes()
	requirements := cmp.Or(c.source.node.get("security"), root.get("security")).list()
	var warning string
	for _, requirement := range requirements {
		var missing []string
		for name := range requirement.all() {
			if !c.spend(0, 0) {
				return
			}
			scheme, _ := c.resolve(schemes.get(name)) // an unknown one demands nothing
			if credential := c.missingCredential(scheme); credential != "" {
				missing = append(missing, credential)
			}
		}
		if len(missing) == 0 {
			return
		} else if !slices.Contains(missing, openapi3.ParameterInCookie) {
			warning = cmp.Or(warning, "the API expects a credential in the "+missing[0]+", which isn't configured")
		}
	}
	if warning != "" {
		c.warnings = append(c.warnings, warning)
	} else if len(requirements) > 0 {
		c.fail("its credential is a cookie")
	}
}

// missingCredential returns where a security scheme expects a credential that isn't configured, or "".
func (c *conversion) missingCredential(scheme *node) string {
	name := "Authorization"
	if scheme.get("type").text() == "apiKey" {
		name = prose(scheme.get("name").text())
	}
	switch in := scheme.get("in").text(); {
	case in == openapi3.ParameterInCookie && !c.options.sendsHeader("Cookie"):
		return in
	case in == openapi3.ParameterInQuery && !hasQuery(c.options.URL, name):
		return "base URL's query parameter " + name
	case scheme != nil && (in == "" || in == openapi3.ParameterInHeader) && !c.options.sendsHeader(name):
		return "header " + name
	}
	return ""
}
