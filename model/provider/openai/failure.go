package openai

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/model/provider/transport"
)

// apiError is what a service says about a failure, whatever form it has.
type apiError struct {
	Message, Type, Code, Param string
	Wait                       time.Duration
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
	} `json:"details"`
	Metadata struct {
		Raw json.RawMessage `json:"raw"`
	} `json:"metadata"`
}

// parseError reads the body of an error. What can't be read adds nothing to the status.
func parseError(raw []byte) *apiError { return parseWithin(raw, 3) }

// parseWithin reads an error that may have others in it, up to a number of levels.
func parseWithin(raw []byte, levels int) *apiError {
	raw = bytes.TrimSpace(raw)
	var list []json.RawMessage
	if bytes.HasPrefix(raw, []byte("[")) && json.Unmarshal(raw, &list) == nil && len(list) > 0 {
		raw = list[0]
	}
	var w wireError
	if levels == 0 || json.Unmarshal(raw, &w) != nil {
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
	}
	if cause := textOf(w.Metadata.Raw); cause != "" { // OpenRouter's
		if inner := parseWithin([]byte(cause), levels-1); inner.Message != "" {
			cause = inner.Message
		}
		e.Message = cause
	}
	e.addDetail(w.Detail)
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

// cause is a row of the table that says what a failure is, where its status alone says it wrongly or not at all.
type cause struct {
	dialect string // "" means any
	status  int    // 0 means any
	// code is the code or type of the error, and text a part of its message in small letters; "" means any.
	code, text string
	kind       transport.Kind
}

// causes is that table. The first row that fits counts.
var causes = []cause{
	{code: "tool_use_failed", kind: transport.Garbled},

	{code: "insufficient_quota", kind: transport.NoCredit},
	{code: "credit_balance_exhausted", kind: transport.NoCredit},
	{code: "project_spend_limit_exceeded", kind: transport.NoCredit},
	{code: "billing_hard_limit_reached", kind: transport.NoCredit},
	{code: "billing_not_active", kind: transport.NoCredit},
	{code: "credit_limit", kind: transport.NoCredit},
	{dialect: "gemini", code: "FAILED_PRECONDITION", text: "billing", kind: transport.NoCredit},

	{code: "invalid_api_key", kind: transport.KeyRefused},
	{code: "API_KEY_INVALID", kind: transport.KeyRefused},
	{status: http.StatusBadRequest, text: "api key provided", kind: transport.KeyRefused},
	{status: http.StatusBadRequest, text: "invalid api key", kind: transport.KeyRefused},

	{code: "context_length_exceeded", kind: transport.TooLong},
	{code: "exceed_context_size_error", kind: transport.TooLong},
	{dialect: "together", status: http.StatusForbidden, kind: transport.TooLong},
	{text: "maximum context length", kind: transport.TooLong},
	{text: "prompt is too long", kind: transport.TooLong},
	{text: "maximum prompt length", kind: transport.TooLong},
	{text: "exceeds the maximum number of tokens", kind: transport.TooLong},
	{text: "`inputs` tokens", kind: transport.TooLong},
	{text: "too large for model", kind: transport.TooLong},

	{code: "content_filter", kind: transport.Filtered},
	{code: "content_policy_violation", kind: transport.Filtered},
	{status: http.StatusInternalServerError, code: "invalid_request_error", kind: transport.Invalid},
	{status: http.StatusInternalServerError, code: "BadRequestError", kind: transport.Invalid},
	{dialect: "openrouter", status: http.StatusForbidden, kind: transport.Filtered},
	{dialect: "xai", status: http.StatusForbidden, code: "The content was refused by the safety check", kind: transport.Filtered},
	{dialect: "xai", status: http.StatusForbidden, text: "usage guidelines", kind: transport.Filtered},
	{dialect: "xai", status: http.StatusForbidden, kind: transport.NoCredit},

	{code: "model_not_found", kind: transport.NoModel},
	{status: http.StatusNotImplemented, code: "not_supported_error", kind: transport.NoModel}, // llama.cpp
	{code: "model_not_available", kind: transport.NoModel},
	{code: "invalid_model", kind: transport.NoModel},
	{status: http.StatusBadRequest, text: "model not exist", kind: transport.NoModel},
	{status: http.StatusBadRequest, text: "not a valid model", kind: transport.NoModel},
	{text: "does not exist or you do not have access", kind: transport.NoModel},

	{code: "rate_limit_exceeded", kind: transport.Limited},
	{code: "rate_limited", kind: transport.Limited},
	{code: "slow_down", kind: transport.Limited},
	{status: http.StatusFailedDependency, kind: transport.Failed}, // TGI
	{status: 498, kind: transport.Failed},                         // Groq
	{code: "timeout", kind: transport.TimedOut},
}

// kind returns what a failure is.
func (d *dialect) kind(status int, e *apiError) transport.Kind {
	text := strings.ToLower(e.Message)
	said := strings.ToLower(e.Code+" "+e.Type+" ") + text
	if status == http.StatusForbidden && transport.Moderated(said) {
		return transport.Filtered
	}
	i := slices.IndexFunc(causes, func(c cause) bool {
		return (c.dialect == "" || c.dialect == d.name) && (c.status == 0 || c.status == status) &&
			(c.code == "" || c.code == e.Code || c.code == e.Type) && strings.Contains(text, c.text)
	})
	switch {
	case i >= 0:
		return causes[i].kind
	case status == http.StatusForbidden && aboutContent.MatchString(text) && !aboutAccess.MatchString(said):
		return transport.Filtered
	}
	return transport.KindOf(status)
}

// A 403 that speaks of the request's content, and not of the operator's access, is the caller's error.
var (
	aboutContent = regexp.MustCompile(`\b(content|prompt|input|message|text|violat|polic)`)
	aboutAccess  = regexp.MustCompile(
		`<html|<!doctype|key|token|auth|credential|account|billing|credit|quota|region|country|\bip\b|network|firewall|\biam\b`)
)

// explain says what a refusal means.
func (d *dialect) explain(r *transport.Refusal) transport.Failure {
	e := parseError(r.Body)
	f := r.Failure()
	f.Kind, f.Field, f.Wait = d.kind(r.Status, e), e.Param, max(f.Wait, e.Wait)
	if e.Message != "" && !strings.HasPrefix(e.Message, "<") { // not a web page
		f.Reason = e.Message
	}
	return f
}

// inside returns the failure that an answer of status 200 holds, or nil.
func (p *Provider) inside(answer *chatAnswer, d *dialect) error {
	if len(answer.Error) == 0 || slices.Contains(nothing, string(answer.Error)) {
		return nil
	}
	e := parseError(encode(map[string]json.RawMessage{"error": answer.Error, "code": answer.Code}))
	status, err := strconv.Atoi(e.Code)
	if err != nil || status < 400 || status > 599 {
		status = http.StatusServiceUnavailable
		if strings.HasPrefix(e.Type, "invalid_request") || strings.HasPrefix(e.Code, "invalid_request") {
			status = http.StatusBadRequest
		}
	}
	return p.client.Error(transport.Failure{Kind: d.kind(status, e), Reason: e.Message, Field: e.Param, Wait: e.Wait})
}
