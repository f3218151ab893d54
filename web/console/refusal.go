package console

import (
	"cmp"
	"net/http"
	"net/url"
	"path"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// correctable reports whether a form can be sent once more after an error, changed or a bit later. Its page
// is then shown with what was typed.
func correctable(f *fault.Error) bool { return f.Code != fault.Unauthorized }

// refuse sets the status of the response for an error.
func (q *request) refuse(err error) *fault.Error {
	f := fault.Of(err)
	q.noteOutcome(err)
	q.status = cmp.Or(statuses[f.Code], http.StatusBadRequest)
	q.setRetryAfter(f)

	if f.Code == fault.Internal {
		q.status = http.StatusInternalServerError
		q.c.log.Error("failed to apply console form",
			zap.String("path", q.r.URL.Path), zap.String("correlation_id", f.CorrelationID), zap.Error(err))
	}
	return f
}

// again shows the page at address once more after a change has failed, with the reason. Errors that
// concern the session are returned.
func (q *request) again(err error, address string, show func(*request) error) error {
	if !correctable(fault.Of(err)) {
		return err
	}

	q.problem = q.refuse(err)
	q.address = address
	return show(q)
}

// downloadSuffix turns the address of a page into that of its form's download.
const downloadSuffix = ".csv"

// returnToForm answers a form whose handler has only returned an error with the page that has the form.
// That is the nearest page at or above the form's address.
func (q *request) returnToForm(err error) error {
	f := fault.Of(err)
	searched := q.r.URL.RawQuery != "" && f.Code == fault.InvalidRequest
	sentForm := q.r.Method == http.MethodPost || searched
	isStream := strings.HasSuffix(q.page.pattern, "/live")
	if !sentForm || isStream || q.page.open || q.problem != nil {
		return err
	}

	address := strings.TrimSuffix(q.r.URL.EscapedPath(), downloadSuffix)
	for !q.c.hasPage(address) {
		address = path.Dir(address)
		if len(address) <= len(Root) {
			return err
		}
	}
	return q.again(err, address, func(q *request) error { return q.open(address) })
}

// hasPage reports whether a page can be read at an address.
func (c *Console) hasPage(address string) bool {
	target, err := url.Parse(address)
	if err != nil {
		return false
	}

	_, pattern := c.mux.Handler(&http.Request{Method: http.MethodGet, URL: target})
	return pattern != Root
}

// submitted is the form that a request has sent.
type submitted struct {
	method string
	action string
	values url.Values
}

// submittedBy returns the form in the body of a request, or else in its address.
func submittedBy(r *http.Request) submitted {
	if r.Method == http.MethodPost {
		return submitted{http.MethodPost, r.URL.Path, r.PostForm}
	}
	return submitted{http.MethodGet, strings.TrimSuffix(r.URL.Path, downloadSuffix), r.URL.Query()}
}

// reason returns why a request was refused, in the words of the console.
func reason(f *fault.Error) string {
	field, _ := f.Details["field"].(string)
	return form.Reword(f.Message, field, fieldLabels)
}

// fieldLabels are the labels that the API's fields have in the forms that templates lay out themselves.
var fieldLabels = form.Fields{
	{Name: "agent_id", Label: "The agent’s ID"},
	{Name: "agent_ids", Label: "The list of agent IDs"},
	{Name: "as_tool", Label: "The ID of the new tool"},
	{Name: "conversation.id", Label: "The conversation ID"},
	{Name: "max_cost_usd", Label: "The maximum cost"},
	{Name: "max_steps", Label: "The maximum number of steps"},
	{Name: "max_tokens", Label: "The maximum number of tokens"},
	{Name: "namespace", Label: "The namespace"},
	{Name: "principal_id", Label: "The principal"},
	{Name: "run_retention_ms", Label: "The run retention"},
	{Name: "tenant_id", Label: "The tenant ID"},
	{Name: "timeout", Label: "The timeout"},
	{Name: "timeout_ms", Label: "The timeout"},
	{Name: "user_id", Label: "The user ID"},
}
