package openai

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/provider/transport"
)

// apiError is what a service says about a failure, whatever form it has.
type apiError struct {
	Message, Type, Code, Param string
	Wait                       time.Duration
	Quota, QuotaValue          string
}

// wireError has the members of all forms in which services write errors.
type wireError struct {
	Error     json.RawMessage `json:"error"` // an object, or a text
	Message   string          `json:"message"`
	Type      string          `json:"type"`
	ErrorType string          `json:"error_type"`
	Code      json.RawMessage `json:"code"` // a string, a number or null
	Param     json.RawMessage `json:"param"`
	Status    string          `json:"status"`
	Detail    json.RawMessage `json:"detail"` // a text, or a list
	Details   []struct {
		Reason     string `json:"reason"`
		RetryDelay string `json:"retryDelay"`
		Violations []struct {
			QuotaID    string          `json:"quotaId"`
			QuotaValue json.RawMessage `json:"quotaValue"`
		} `json:"violations"`
	} `json:"details"`
	Metadata struct {
		Raw json.RawMessage `json:"raw"`
	} `json:"metadata"`
}

// parseError reads the body of an error. What can't be read adds nothing to the status.
func parseError(raw []byte) *apiError { return parseWithin(raw, 3) }

// maxErrorValues is the maximum number of JSON values in an error that is read.
const maxErrorValues = 10_000

// parseWithin reads an error that may have others in it, up to a number of levels.
func parseWithin(raw []byte, levels int) *apiError {
	if rawjson.CountValues(raw, maxErrorValues) > maxErrorValues {
		return &apiError{}
	}

	raw = bytes.TrimSpace(raw)
	var list []json.RawMessage
	if bytes.HasPrefix(raw, []byte("[")) && json.Unmarshal(raw, &list) == nil && len(list) > 0 {
		raw = list[0]
	}

	var w wireError
	err := json.Unmarshal(raw, &w)

	// A field of an unexpected type, such as Azure's numeric status, leaves the others usable.
	mistyped, _ := errors.AsType[*json.UnmarshalTypeError](err)
	partial := mistyped != nil && mistyped.Field != ""
	unreadable := err != nil && !partial
	if levels == 0 || unreadable {
		return &apiError{Message: textOf(raw)}
	}

	e := &apiError{Message: w.Message, Type: w.Type + w.ErrorType, Code: textOf(w.Code), Param: textOf(w.Param)}
	if len(w.Error) > 0 && string(w.Error) != "null" {
		inner := parseWithin(w.Error, levels-1)
		inner.Code = cmp.Or(inner.Code, e.Code)
		inner.Type = cmp.Or(inner.Type, e.Type)
		return inner
	}
	e.Type = cmp.Or(e.Type, w.Status)
	for _, d := range w.Details { // Google's form
		if d.Reason != "" {
			e.Code = d.Reason
		}
		if wait, err := time.ParseDuration(d.RetryDelay); err == nil && wait > 0 {
			e.Wait = wait
		}
		for _, v := range d.Violations {
			if e.Quota == "" || strings.Contains(v.QuotaID, "PerDay") { // which lasts the longest
				e.Quota, e.QuotaValue = v.QuotaID, textOf(v.QuotaValue)
			}
		}
	}
	if cause := textOf(w.Metadata.Raw); cause != "" { // OpenRouter's
		if inner := parseWithin([]byte(cause), levels-1); inner.Message != "" {
			cause = inner.Message
		}
		e.Message = cause
	}
	e.addDetail(w.Detail)

	if partial && e.Message == "" {
		e.Message = textOf(raw)
	}
	return e
}

// addDetail reads the faults that servers made with FastAPI list.
func (e *apiError) addDetail(raw json.RawMessage) {
	var list []struct {
		Loc  []any
		Msg  string
		Type string
	}
	if len(raw) == 0 || e.Message != "" {
		return
	}
	if json.Unmarshal(raw, &list) != nil || len(list) == 0 {
		e.Message = textOf(raw)
		return
	}
	e.Message, e.Type = list[0].Msg, list[0].Type
	if n := len(list[0].Loc); n > 0 {
		e.Param, _ = list[0].Loc[n-1].(string)
	}
}

// textOf returns a text, a number as one, and any other JSON as it is; null is "".
func textOf(raw []byte) string {
	var text string
	if len(raw) == 0 || json.Unmarshal(raw, &text) == nil {
		return text
	}
	return string(raw)
}

// ownKinds has the statuses by which a service means something else than others do. The first row that fits counts.
var ownKinds = []struct {
	dialect string // "" means any
	status  int
	words   string // a part of the error's codes and message, in small letters
	kind    transport.Kind
}{
	{"gemini", http.StatusBadRequest, "enable billing", transport.NoCredit},
	{"together", http.StatusForbidden, "", transport.TooLong},
	{"openrouter", http.StatusForbidden, "key limit", transport.NoCredit},
	{"openrouter", http.StatusForbidden, "", transport.Filtered},
	{"xai", http.StatusForbidden, "safety check", transport.Filtered},
	{"xai", http.StatusForbidden, "usage guidelines", transport.Filtered},
	{"xai", http.StatusForbidden, "model", transport.Denied},
	{"xai", http.StatusForbidden, "", transport.NoCredit},
	{"", http.StatusNotImplemented, "not_supported_error", transport.NoModel}, // llama.cpp
}

// explain says what a refusal means.
func (d *dialect) explain(r *transport.Refusal) transport.Failure {
	e := parseError(r.Body)
	f := r.Failure()
	f.Codes, f.Field, f.Wait = []string{e.Code, e.Type}, e.Param, max(f.Wait, e.Wait)
	f.Quota, f.QuotaValue = e.Quota, e.QuotaValue
	if e.Message != "" && !strings.HasPrefix(e.Message, "<") { // not a web page
		f.Reason = e.Message
	}
	said := newRefused(e).text
	for _, row := range ownKinds {
		if (row.dialect == "" || row.dialect == d.name) && row.status == r.Status && strings.Contains(said, row.words) {
			f.Kind = row.kind
			break
		}
	}
	return f
}

// inside returns the failure that an answer of status 200 holds, or nil.
func (p *Provider) inside(answer *chatAnswer, d *dialect) error {
	if len(answer.Error) == 0 || slices.Contains(nothing, string(answer.Error)) {
		return nil
	}
	r := &transport.Refusal{Body: encode(map[string]json.RawMessage{"error": answer.Error, "code": answer.Code})}
	e := parseError(r.Body)
	var err error
	if r.Status, err = strconv.Atoi(e.Code); err != nil || r.Status < 400 || r.Status > 599 {
		r.Status = http.StatusServiceUnavailable
		if strings.HasPrefix(e.Type, "invalid_request") || strings.HasPrefix(e.Code, "invalid_request") {
			r.Status = http.StatusBadRequest
		}
	}
	f := d.explain(r)
	f.Cause = r
	return p.client.Error(f)
}
