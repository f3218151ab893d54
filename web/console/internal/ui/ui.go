// Package ui is what the console gives to the groups of pages that have their own packages: a request
// whose session and form token have been checked, and a page for forms.
package ui

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/inprocess"
)

// Root is the path below which all pages are.
const Root = "/console/"

// pageNames follow a section in the addresses of pages, where objects have their IDs. An object with such
// an ID gets idMark before it, which no ID contains.
var pageNames = []string{"new", "compare", "explain"}

const idMark = "~"

// NewPath returns the address of the form for a section's new object.
func NewPath(section string) string { return Root + section + "/new" }

// UnmarkID returns the ID that a part of an address stands for.
func UnmarkID(part string) string {
	if name, marked := strings.CutPrefix(part, idMark); marked && slices.Contains(pageNames, name) {
		return name
	}
	return part
}

// Path returns the address of a page, with its parts escaped.
func Path(parts ...string) string {
	escaped := make([]string, len(parts))
	for i, p := range parts {
		escaped[i] = url.PathEscape(p)
		if i == 1 && slices.Contains(pageNames, p) {
			escaped[i] = idMark + p
		}
	}
	return Root + strings.Join(escaped, "/")
}

// A Group is a set of pages. All pages can use what its templates named *.part.html define.
type Group struct {
	Routes    []Route
	Templates fs.FS // may be nil
}

// A Route is an address. Its pattern is relative to Root; one without a method serves GET and POST.
type Route struct {
	Pattern string
	Serve   func(*Request) error
	Uploads bool
}

// Page is a response.
type Page struct {
	Template, Title string
	View            any
	// Refusal, if set, decides the status. The template shows it.
	Refusal error
}

// Request is a request of somebody who has signed in.
type Request struct {
	*http.Request
	// API calls the node with the reader's key.
	API                    *client.Client
	TenantID, Organization string
	// AdminAPI says that this listener serves /v1/admin.
	AdminAPI bool
	// AdminURL is the base URL of the listener that always does.
	AdminURL string
	// May reports whether calls that need a scope are worth offering. The API decides.
	May  func(scope string) bool
	Show func(Page) error
	// Open responds with the page at an address, after a change that the notes describe.
	Open func(address string, notes ...string) error
	// CellFormats displays the cells of uploaded workbooks. It may be nil.
	CellFormats document.CellFormats
	Detour      Detour
	// UploadRefusal is the error of Uploads if the files were too large to be read.
	UploadRefusal error
}

// A Detour sends the browser to another site, from which it returns within ten minutes.
type Detour interface {
	// Origin returns the scheme and host at which the browser has sent a form to the console.
	Origin() string
	// Begin seals a value in a cookie, and makes the page that is shown next lead to address.
	Begin(address string, value any) error
	// Value decodes the value of Begin, and reports whether this browser has one.
	Value(into any) bool
	// End deletes the value.
	End()
}

// Query returns a parameter of the address.
func (q *Request) Query(name string) string { return strings.TrimSpace(q.URL.Query().Get(name)) }

// Probe returns the context for a call that the console makes to learn whether something exists.
func (q *Request) Probe() context.Context { return inprocess.Probe(q.Context()) }

// Operator reports whether the reader is a platform administrator.
func (q *Request) Operator() bool { return q.May("platform:admin") }

// ViewsCluster reports whether the reader may read about the whole cluster, as operators and viewers may.
func (q *Request) ViewsCluster() bool { return q.May("platform:read") }

// MayView is May for calls that the API also opens to the scope platform:read.
func (q *Request) MayView(scope string) bool { return q.May(scope) || q.ViewsCluster() }

// Need returns an error if the reader lacks a scope, so that nobody fills in a form that can't be sent.
func (q *Request) Need(scope string) error {
	switch {
	case q.May(scope):
		return nil
	case scope == "platform:admin":
		return fault.New(fault.Forbidden, "You must sign in as a platform administrator (scope %s) for this page.", scope)
	}
	return fault.New(fault.Forbidden, "Your key lacks the required scope %s.", scope)
}

// NeedAdminAPI is Need for pages that call /v1/admin.
func (q *Request) NeedAdminAPI(scope string) error {
	if !q.AdminAPI {
		return AdminOnly(q.AdminURL)
	}
	return q.Need(scope)
}

// AdminOnly is the error of a page that only the admin listener at adminURL serves.
func AdminOnly(adminURL string) error {
	return fault.New(fault.NotFound, "This page must be opened on %s", AdminDirections(adminURL))
}

// AdminDirections ends a sentence with where the admin listener's console is, and how to reach it.
func AdminDirections(adminURL string) string {
	return "the node’s admin listener, at " + adminURL + Root + ". From a workstation, forward that port with ssh -L."
}

// Tenants returns the first tenants that aren't customers, as far as the reader can list them, and
// the one that an operator most likely means, or "".
func (q *Request) Tenants() (all []client.Tenant, likely string) {
	if q.AdminAPI {
		for t, err := range q.API.Tenants().All(q.Context()) {
			if err != nil || len(all) == client.MaxLimit {
				break
			}
			if t.Status == "active" && !slices.Contains(t.Metadata.Tags, "customer") {
				all = append(all, t)
			}
		}
	}
	working := slices.DeleteFunc(slices.Clone(all), func(t client.Tenant) bool { return t.ID == PlatformTenant })
	if q.TenantID != PlatformTenant || len(all) == 1 {
		likely = q.TenantID
	} else if len(working) == 1 {
		likely = working[0].ID
	}
	return all, likely
}

// PlatformTenant is the home of a production cluster's first administrator.
const PlatformTenant = "tnt_platform"

// AgentNames returns a function that names the tenant's first 200 agents, and returns the id of others.
// It lists them, because each request for a deleted agent would leave a record in the audit log.
func (q *Request) AgentNames() func(agentID string) string {
	agents := sync.OnceValue(func() []client.Agent {
		if !q.May("agents:read") {
			return nil
		}
		first, _, _ := First(q.Context(), q.API.Agents(), 200) // without names, the ids are shown
		return first
	})
	return func(agentID string) string {
		if i := slices.IndexFunc(agents(), func(a client.Agent) bool { return a.ID == agentID }); i >= 0 {
			return cmp.Or(agents()[i].OfferName, agents()[i].Name, agentID)
		}
		if strings.HasPrefix(agentID, CheckAgent) {
			return "agentos validate"
		}
		return agentID
	}
}

// CheckAgent begins the ids of the agents that exist only while "agentos validate" runs.
const CheckAgent = "agt_check_"

// Upload is a file of a form.
type Upload struct {
	Name    string
	Content []byte
}

// Uploads returns the files of the field "file".
func (q *Request) Uploads() (all []Upload, err error) {
	if q.MultipartForm == nil || q.UploadRefusal != nil {
		return nil, q.UploadRefusal
	}
	for _, h := range q.MultipartForm.File["file"] {
		f, err := h.Open()
		if err != nil {
			return nil, err
		}
		content := make([]byte, h.Size)
		_, err = io.ReadFull(f, content)
		if _ = f.Close(); err != nil {
			return nil, err
		}
		all = append(all, Upload{h.Filename, content})
	}
	return all, nil
}

// Items returns the items of a page, or none if it could not be read.
func Items[T any](page *client.Page[T], err error) []T {
	if err != nil {
		return nil
	}
	return page.Items
}

// Percent returns a share for a bar, from 0 to 100.
func Percent(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return math.Round(10*min(max(100*part/whole, 0), 100)) / 10
}

// Named returns a name with its id, or only the id.
func Named(name, id string) string {
	if name == "" || name == id {
		return id
	}
	return name + " (" + id + ")"
}
