package node_test

import (
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// TestConsole_Links follows every link of a production node's console, for every role and on both
// listeners, also with keys that have a single scope and after a peering is revoked. The short form
// signs in only as a tenant administrator, a viewer and a customer. The links must lead each role to
// every page that the role may open.
func TestConsole_Links(t *testing.T) {
	t.Parallel()
	acme := newProduction(t, "acme")
	globex := newProduction(t, "globex")
	acme.define()
	globex.define()
	expiringRun := acme.runBriefly()

	keys := map[string]string{"platform tenant": acme.platformKey}
	for _, role := range []string{"platform_admin", "platform_viewer", "tenant_admin", "tenant_user", "tenant_service", "tenant_member"} {
		keys[role] = acme.issue(role)
	}
	for _, scope := range []string{
		"runs:read", "runs:create", "agents:read", "memory:read", "models:list", "peers:read", "tenants:admin", "platform:admin",
	} {
		keys[scope] = acme.issue("platform_admin", scope)
	}

	file, err := acme.tenant.CreateFile(t.Context(), "prices.txt", []byte("lamp 12"))
	acme.must(err)
	acme.run("agt_parent", `{`+text(`/call tool.child {"text":"hello"}`)+`}`, "completed", "status")
	acme.run("agt_a", `{`+text(`/call tool.ask {"question":"Sure?"}`)+`}`, "call", "waiting", "for")
	acme.forwardTo(globex.organisation)
	keys["tenant_customer"] = acme.sell(globex.organisation)
	acme.runAs(keys["tenant_customer"], "order")
	acme.runAs(keys["tenant_member"], "question")
	acme.leaveDanglingNames(globex.organisation)
	acme.deleteAttachedFile()
	acme.awaitDeletion(expiringRun)

	readers := form.Pick([]string{"tenant_admin", "platform_viewer", "tenant_customer"}, slices.Sorted(maps.Keys(keys)))
	crawlAll := func(t *testing.T) {
		var examples []string        // of the pages whose addresses have ids
		jar, _ := cookiejar.New(nil) // it never fails
		crawlWith(t, &http.Client{Transport: acme.endpoint.HTTP.Transport, Jar: jar}, acme.adminURL, keys["platform_admin"],
			func(path string, _ []byte) { examples = append(examples, path) })

		var wg sync.WaitGroup
		for _, reader := range readers {
			for listener, base := range map[string]string{"public": acme.endpoint.BaseURL, "admin": acme.adminURL} {
				wg.Go(func() {
					t.Run(reader+" on "+listener, func(t *testing.T) {
						jar, _ := cookiejar.New(nil) // it never fails
						browser := &http.Client{Transport: acme.endpoint.HTTP.Transport, Jar: jar}

						var visited []string
						crawlWith(t, browser, base, keys[reader], func(path string, _ []byte) { visited = append(visited, path) })
						if isRole := strings.Contains(reader, "_"); isRole {
							checkReached(t, browser, base, visited, examples)
						}
					})
				})
			}
		}
		wg.Wait()
	}

	t.Run("runs and files", func(t *testing.T) { checkMissingLinks(t, acme, keys, expiringRun, file.ID) })
	t.Run("private conversation", func(t *testing.T) { checkForeignConversation(t, acme, keys) })
	t.Run("paired", crawlAll)
	t.Run("revoked", func(t *testing.T) {
		form.RequireLong(t)
		if err := acme.admin.RevokePeering(t.Context(), "globex"); err != nil {
			t.Fatal(err)
		}
		crawlAll(t)
	})
}

// checkMissingLinks checks that a deleted run is still named, that an existing file is linked, and
// that the file looks like an unknown file to readers who may not see it.
func checkMissingLinks(t *testing.T, acme *production, keys map[string]string, deletedRun, fileID string) {
	base := acme.endpoint.BaseURL + "/console/"
	jar, _ := cookiejar.New(nil) // it never fails
	browser := &http.Client{Transport: acme.endpoint.HTTP.Transport, Jar: jar}

	// post submits a form, and returns what the pattern captures in the resulting page.
	post := func(path string, values url.Values, pattern string) string {
		t.Helper()
		response, err := browser.PostForm(base+path, values)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()

		page, err := io.ReadAll(response.Body)
		match := regexp.MustCompile(pattern).FindSubmatch(page)
		if err != nil || match == nil {
			t.Fatalf("got the error %v and the page %s, want a match for %s", err, page, pattern)
		}
		return string(match[1])
	}

	got := post("sign-in", url.Values{"key": {keys["tenant_admin"]}, "next": {"/console/webhooks/whk_a"}}, `(.*`+deletedRun+`.*)`)
	if !strings.Contains(got, "(not available)") {
		t.Errorf("got the delivery %s, want %s marked as not available", got, deletedRun)
	}

	// A refused form repeats whichever file IDs were sent with it.
	prefix, rest, _ := strings.Cut(fileID, "_")
	unknownID := prefix + "_00000000" + rest[8:]
	for reader, wantLink := range map[string]bool{"tenant_admin": true, "tenant_member": false, "platform tenant": false} {
		token := post("sign-in", url.Values{"key": {keys[reader]}}, `name="token" value="([^"]+)`)
		show := func(id string) string {
			shown := post("runs/new", url.Values{"token": {token}, "attached": {"file " + id}, "wait": {"?"}}, `name="attached" (.*)`)
			return strings.ReplaceAll(shown, id, "ID")
		}

		got := show(fileID)
		unknown := show(unknownID)
		if strings.Contains(got, "href=") != wantLink {
			t.Errorf("%s: got %s, want a link: %t", reader, got, wantLink)
		}
		if !wantLink && got != unknown {
			t.Errorf("%s: got %s, want %s as for an unknown file", reader, got, unknown)
		}
	}
}

var (
	linkPattern    = regexp.MustCompile(`<a [^>]*href="([^"#]+)`)
	headingPattern = regexp.MustCompile(`<h1>([^<]*)`)
	// formerName finds a label that doesn't use the command line's name for a peer or a ruleset.
	formerName = regexp.MustCompile(`<(?:h1|h2|h3|a|button|label|th|dt)\b[^>]*>[^<]*(?:[Pp]artner|Policies)[^<]*`)
)

// checkReached checks that the browser can open no page of a kind that its reader has not visited.
func checkReached(t *testing.T, browser *http.Client, base string, visited, examples []string) {
	routes, err := os.ReadFile("../web/console/testdata/released-routes.txt")
	if err != nil {
		t.Fatal(err)
	}

	pages := http.NewServeMux()
	for route := range strings.Lines(string(routes)) {
		if pattern, isGet := strings.CutPrefix(strings.TrimSpace(route), "GET "); isGet {
			pages.Handle("/console"+pattern, http.NotFoundHandler())
			if !strings.Contains(pattern, "{") {
				examples = append(slices.Clip(examples), "/console"+pattern)
			}
		}
	}
	kindOf := func(path string) string {
		_, pattern := pages.Handler(&http.Request{URL: &url.URL{Path: path}})
		return pattern
	}

	// The budgets have two addresses, and whoever has signed in needs no link to the sign-in.
	reached := map[string]bool{"/console/sign-in": true, "/console/budgets": true}
	if strings.Contains(t.Name(), "tenant_customer") { // it has no personal logins, and its events are withheld
		reached["/console/connections"] = true
		reached["/console/runs/{run_id}/events/{sequence}"] = true
	}
	for _, path := range visited {
		reached[kindOf(path)] = true
	}
	for _, path := range examples {
		if reached[kindOf(path)] {
			continue
		}

		response, err := browser.Get(base + path)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if shown := kindOf(response.Request.URL.Path); response.StatusCode == http.StatusOK && !reached[shown] {
			t.Errorf("no link leads to %s, which the reader may open", path)
			reached[shown] = true
		}
	}
}

// crawlWith signs in at base, and opens every page that links lead to. inspect gets the path and the
// content of each page.
func crawlWith(t *testing.T, browser *http.Client, base, key string, inspect func(path string, page []byte)) {
	type link struct{ from, to string }
	var queue []link
	seen := make(map[string]bool)

	visit := func(from string, response *http.Response, err error) {
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()

		page, err := io.ReadAll(response.Body)
		here := response.Request.URL
		if err != nil || response.StatusCode != http.StatusOK {
			t.Errorf("%s links to %s: got status %d (%s) and the error %v, want 200",
				from, here.RequestURI(), response.StatusCode, headingPattern.Find(page), err)
			return
		}
		if !strings.HasPrefix(here.String(), base+"/console/") {
			return
		}

		inspect(here.Path, page)
		if label := formerName.Find(page); label != nil {
			t.Errorf("%s: got %s, want the names peer and ruleset", here.Path, label)
		}

		for _, match := range linkPattern.FindAllSubmatch(page, -1) {
			target, err := here.Parse(html.UnescapeString(string(match[1])))
			if err != nil || target.Hostname() != here.Hostname() {
				t.Fatalf("%s: got the link %s, want an address of this node", here.Path, match[1])
			}

			if id := identity(target); !seen[id] {
				seen[id] = true
				queue = append(queue, link{here.RequestURI(), target.String()})
			}
		}
	}

	response, err := browser.PostForm(base+"/console/sign-in", url.Values{"key": {key}})
	visit("the sign-in", response, err)
	if len(queue) == 0 {
		t.Fatal("got a first page without links, want a menu")
	}

	for i := 0; i < len(queue); i++ {
		response, err := browser.Get(queue[i].to)
		visit(queue[i].from, response, err)
	}
	t.Logf("followed %d links", len(queue))
}

// identity says which links count as the same. The filters of a page combine in many ways, so each
// set of filters is opened once for each agent and buyer. The short form opens one event of each run.
func identity(target *url.URL) string {
	path := target.Path
	if run, _, isEvent := strings.Cut(path, "/events/"); isEvent && !form.Long() {
		path = run + "/events"
	}

	query := target.Query()
	parts := append(slices.Sorted(maps.Keys(query)), target.Host, path, query.Get("kind"))
	if path != "/console/runs" {
		parts = append(parts, query.Get("agent"), query.Get("buyer"))
	}
	return strings.Join(parts, " ")
}
