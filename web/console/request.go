package console

import (
	"crypto/subtle"
	"net/http"
	"net/url"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/inprocess"
)

// request is one request for a page.
type request struct {
	c       *Console
	w       http.ResponseWriter
	r       *http.Request
	page    page
	session *session       // nil: nobody is signed in
	allowed *rights        // nil: not asked for yet
	api     *client.Client // with the session's key
	// viewed is the tenant that a viewer has chosen instead of its own, or "".
	viewed string
	// status is that of the response; 0 means 200.
	status int
	// problem is why the form could not be applied that the page shows again, and address that of the page: the form has its own.
	problem *fault.Error
	address string
	// sent is the form that the request has sent. A refusal returns its input.
	sent submitted
	// outcomeUnknown says that the form has failed in a way that may have left its change made.
	outcomeUnknown bool
	// uploadRefusal is set if the form's files were too large, and only its other fields were read.
	uploadRefusal error
	// done says what a form has changed; nil if none was sent.
	done *done
	// listings caches the lists that exists has read, by section.
	listings map[string]listing
	// releases return the memory that is reserved for the form.
	releases []func()
}

// done is what a form has changed, with the run that it was about, if any.
type done struct {
	Text, RunID string
	Warnings    []string
}

// client returns a client of the node's API with this key.
func (c *Console) client(r *http.Request, key string) *client.Client {
	api, err := client.New(client.Options{
		BaseURL: "http://127.0.0.1", Key: key, HTTP: &http.Client{Transport: &inprocess.Transport{Handler: c.o.API, RemoteAddr: r.RemoteAddr}},
		// There is no connection that could break, and whoever looks at the page can try again.
		Retries: -1, Patience: time.Nanosecond, UserAgent: "agentos-console",
	})
	if err != nil { // the key has white space
		return nil
	}
	return api
}

// checkForm reads the form of a request that changes something, and makes sure that it comes from a page of this console. Browsers say
// where a form comes from; the token, which only the session's own pages contain, covers those that don't. The form to sign in belongs to no
// session, also if somebody has signed in meanwhile in another tab.
func (q *request) checkForm() error {
	if err := q.c.origin.Check(q.r); err != nil {
		return fault.New(fault.Forbidden, "Cross-site request rejected. Nothing was changed.").Because(err)
	}
	if err := q.readForm(); err != nil {
		return err
	}
	if q.session != nil && !q.page.open && subtle.ConstantTimeCompare([]byte(q.form("token")), []byte(q.session.Token)) == 0 {
		return fault.New(fault.Forbidden, "This form has expired because you signed in again; reload the page.")
	}
	return nil
}

// form returns a field of the form that was sent.
func (q *request) form(name string) string { return q.r.PostForm.Get(name) }

// token is the hidden field of every form.
func (q *request) token() string {
	if q.session == nil {
		return ""
	}
	return q.session.Token
}

// query returns a parameter of the address.
func (q *request) query(name string) string { return q.r.URL.Query().Get(name) }

// paging has the addresses of the first and the next page of a list; "" where there is none.
type paging struct{ First, Next string }

// paging returns the links of the list at path, which continues at the cursor next.
func (q *request) paging(path, next string) (p paging) {
	if q.query("cursor") != "" {
		p.First = Root + path
	}
	if next != "" {
		p.Next = Root + path + "?" + url.Values{"cursor": {next}}.Encode()
	}
	return p
}

// redirect leads the browser to another page after a change, so that loading that one again changes nothing.
func (q *request) redirect(path string) error {
	http.Redirect(q.w, q.r, path, http.StatusSeeOther)
	return nil
}

// after shows the page at address after a change, and says what was done.
func (q *request) after(d done, address string, show func(*request) error) error {
	q.done, q.address = &d, address
	return show(q)
}
