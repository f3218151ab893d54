package vendors

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
)

// failure is an error as it is about to be written.
type failure struct {
	Error
	message, param string
	wait           int // seconds; 0 means that nothing is said
	quota          *quotaFailure
}

// errorForm returns the body of an error.
type errorForm func(failure) any

func nullable(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// wrapped is OpenAI's own form.
func wrapped(f failure) any {
	return map[string]any{"error": map[string]any{"message": f.message, "type": f.Type, "param": nullable(f.param), "code": nullable(f.Code)}}
}

// azureForm is Azure's form: a refusal by its content filter also has the status, as a number.
func azureForm(f failure) any {
	if f.Code != "content_filter" {
		return wrapped(f)
	}

	refusal := map[string]any{"message": f.message, "type": nil, "param": "prompt", "code": f.Code, "status": f.Status}
	return map[string]any{"error": refusal}
}

// numbered has the status as the code.
func numbered(f failure) any {
	return map[string]any{"error": map[string]any{"message": f.message, "type": f.Type, "param": nullable(f.param), "code": f.Status}}
}

// routed is OpenRouter's form: the cause is in the metadata.
func routed(f failure) any {
	return map[string]any{"error": map[string]any{"message": "Provider returned error", "code": f.Status, "metadata": map[string]any{"raw": f.message, "provider_name": "Upstream"}}}
}

// listed is the form of Gemini's compatible endpoint: an array.
func listed(f failure) any {
	details := []any{}
	if f.Code != "" {
		details = append(details, map[string]any{"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": f.Code, "domain": "googleapis.com"})
	}
	if f.quota != nil {
		details = append(details, f.quota)
	}
	if f.wait > 0 {
		details = append(details, map[string]any{"@type": "type.googleapis.com/google.rpc.RetryInfo", "retryDelay": strconv.Itoa(f.wait) + "s"})
	}
	return []any{map[string]any{"error": map[string]any{"code": f.Status, "message": f.message, "status": f.Type, "details": details}}}
}

// bare is Mistral's form, which has no member error; with 422, the message is a list of faults.
func bare(f failure) any {
	var message any = f.message
	if f.Status == http.StatusUnprocessableEntity {
		kind := "value_error"
		if strings.HasPrefix(f.message, "Extra inputs") {
			kind = "extra_forbidden"
		}
		message = map[string]any{"detail": []any{map[string]any{"type": kind, "loc": append([]string{"body"}, strings.Split(f.param, ".")...), "msg": f.message}}}
	}
	return map[string]any{"object": "error", "message": message, "type": f.Type, "param": nil, "code": nullable(f.Code)}
}

// plain has the text as the value of error.
func plain(f failure) any {
	body := map[string]any{"error": f.message}
	if f.Type != "" {
		body["error_type"] = f.Type
	}
	return body
}

// coded is xAI's form.
func coded(f failure) any { return map[string]any{"code": f.Type, "error": f.message} }

// typed is Anthropic's form.
func typed(f failure) any {
	return map[string]any{"type": "error", "error": map[string]any{"type": f.Type, "message": f.message}, "request_id": "req_fake"}
}

// named is Bedrock's form; the type is in a header.
func named(f failure) any { return map[string]any{"message": f.message} }

// usual are the messages for failures that the prompt asked for.
var usual = map[string]string{
	BadKey: "Incorrect API key provided.", NoCredit: "You have insufficient credits for this request.", RateLimit: "Rate limit reached for this model. Please try again later.",
	Overloaded: "The model is overloaded. Please try again later.", TooLong: "This model's maximum context length is 1000 tokens. However, your messages resulted in 2000 tokens.",
	Filtered: "The request was refused by the content filter.", NoModel: "The model does not exist or you do not have access to it.",
}

// failure returns how the service reports a refusal.
func (s *Server) failure(bad *refusal) failure {
	e, ok := s.service.Errors[bad.class]
	if !ok {
		e = s.service.Errors[BadRequest]
	}
	f := failure{Error: e, message: cmp.Or(bad.message, e.Text, usual[bad.class]), param: bad.param, wait: bad.wait, quota: bad.quota}
	f.Type = cmp.Or(bad.errorType, f.Type)
	if bad.status != 0 {
		f.Status = bad.status
	}
	if bad.code != "" {
		f.Code = bad.code
	}
	if e.Wait && !bad.byAccount {
		f.wait = int(s.wait.Load())
	}
	return f
}

func (s *Server) writeFailure(w http.ResponseWriter, f failure) {
	w.Header().Set("Content-Type", "application/json")
	if f.wait > 0 && s.service.Name != "gemini" {
		w.Header().Set("Retry-After", strconv.Itoa(f.wait))
	}
	if s.service.Kind == "bedrock" {
		w.Header().Set("X-Amzn-Errortype", f.Type+":http://internal.amazon.com/coral/com.amazon.bedrock/")
	}
	w.WriteHeader(f.Status)
	_ = json.NewEncoder(w).Encode(s.service.Form(f))
}
