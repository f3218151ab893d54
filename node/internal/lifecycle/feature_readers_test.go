//go:build simulation

package lifecycle_test

import (
	"archive/zip"
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/api/client"
)

// In the end, each tenant's administrator gets every path that OpenAPI describes, with the ids of its
// own objects and those of all others. So a new route is checked without a change here.
var _ = register(feature{
	name:     "readers",
	counters: []string{seen("request", readerSink), seen("quiet", readerSink), debugArchives, searchesWithResults},
	atRest: func(w *world) {
		if !w.plan.has("readers") {
			return
		}
		paths, err := readablePaths()
		w.must(err)
		for _, o := range w.orgs {
			readers := map[string]*client.Client{busyTenantID: o.admin, quietTenantID: stateOf[quietTenants](w)[o.index].client}
			checkDebugArchive(w, o)
			values := pathValues(w, o)
			for _, template := range paths {
				for _, path := range expandPath(template, values) {
					for tenantID, c := range readers {
						w.checkFlow(sink{kind: readerSink, org: o, tenantID: tenantID, name: path}, readPath(w, c, path))
					}
				}
			}
		}
	},
})

const searchesWithResults = "searches of runs with results"

var readablePaths = sync.OnceValues(func() ([]string, error) {
	// Every marker has a tilde, so the search matches each run that the reader must not find.
	paths := map[string]bool{
		"/v1/runs?search=~": true, "/v1/runs?partner={organization}": true,
		"/v1/runs?principal_id={creator}": true,
	}
	for _, name := range []string{"stack-a", "stack-b", "federation"} {
		var document struct {
			Paths map[string]struct{ Get yaml.Node }
		}
		raw, err := os.ReadFile("../../../docs/api/" + name + "/openapi.yaml")
		if err == nil {
			err = yaml.Unmarshal(raw, &document)
		}
		if err != nil {
			return nil, err
		}
		for path, operations := range document.Paths {
			if !operations.Get.IsZero() {
				paths[path] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(paths)), nil
})

// pathValues returns the values for the parameters of paths. Of each tenant, it has the last runs.
func pathValues(w *world, o *org) map[string][]string {
	const runsPerTenant = 4
	tenants := []string{busyTenantID, quietTenantID}
	values := map[string][]string{
		"{id}": tenants, "{tenant_id}": tenants, "{name}": {accountName(busyTenantID), accountName(quietTenantID)},
		"{agent_id}": {agentOf(o.index)}, "{tool_id}": {guardedTool}, "{webhook_id}": {webhookID(0)},
		"{schedule_id}": {scheduleID(0)}, "{ns}": {"kv", "contracts"}, "{key}": {"shared", "rival"},
		"{organization}": orgNames, "{peering_id}": {peeringOf(o.index)},
	}
	if w.plan.has("auto_approve") {
		values["{tool_id}"] = append(values["{tool_id}"], routineTool)
	}
	if w.plan.has("logins") {
		values["{tool_id}"] = append(values["{tool_id}"], mailTool)
	}
	if w.plan.has("triggers") {
		values["{schedule_id}"] = append(values["{schedule_id}"], triggerID)
	}

	taken := map[string]int{}
	for _, r := range slices.Backward(w.runs) {
		if owner := r.org.name + r.tenantID; taken[owner] < runsPerTenant {
			taken[owner]++
			values["{run_id}"] = append(values["{run_id}"], r.id)
		}
	}
	return values
}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

// expandPath returns the paths of a template; none if one of its parameters has no values.
func expandPath(template string, values map[string][]string) (paths []string) {
	parameter := pathParameter.FindString(template)
	if parameter == "" {
		return []string{template}
	}
	for _, value := range values[parameter] {
		paths = append(paths, expandPath(strings.Replace(template, parameter, value, 1), values)...)
	}
	return paths
}

// readPath returns the response for a path, which may be a refusal. An archive is unpacked.
func readPath(w *world, c *client.Client, path string) []byte {
	path, rawQuery, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(rawQuery)
	w.must(err)
	answer, err := c.Do(w.ctx(), client.Request{Method: http.MethodGet, Path: path, Query: query})
	if answer == nil {
		return []byte(err.Error())
	}
	if query.Has("search") && markerPattern.Match(answer.Body) {
		w.tally[searchesWithResults]++
	}
	return unzipped(w, answer.Body)
}

// unzipped returns the contents of an archive's files, or else body.
func unzipped(w *world, body []byte) []byte {
	archive, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	if err != nil {
		return body
	}
	var all bytes.Buffer
	for _, file := range archive.File {
		content, err := file.Open()
		w.must(err)
		_, err = io.Copy(&all, content)
		w.must(err)
	}
	return all.Bytes()
}
