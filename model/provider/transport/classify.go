package transport

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// This file is the one classification of failures. It applies to all adapters, because the same
// servers and proxies stand behind several formats. The status gives a first Kind, the error's codes
// replace it, and then its words correct it.

// byCode has the error codes, types and exception names that decide a failure's kind, in small letters.
var byCode = []struct {
	kind  Kind
	codes []string
}{
	{Garbled, []string{"tool_use_failed"}},
	{NoCredit, []string{
		"insufficient_quota", "credit_balance_exhausted", "project_spend_limit_exceeded", "billing_hard_limit_reached",
		"billing_not_active", "credit_limit", "billing_error", "enforced_spend_limit_reached",
	}},
	{KeyRefused, []string{
		"invalid_api_key", "api_key_invalid", "authentication_error", "account_deactivated",
		"unrecognizedclientexception", "invalidsignatureexception", "expiredtokenexception",
	}},
	{TooLong, []string{"context_length_exceeded", "exceed_context_size_error", "request_too_large", "model_context_window_exceeded"}},
	{Filtered, []string{"content_filter", "content_policy_violation", "invalid_prompt"}},
	{NoModel, []string{
		"model_not_found", "model_not_available", "invalid_model", "model_decommissioned", "not_found_error",
		"resourcenotfoundexception", "key_model_access_denied",
	}},
	{Limited, []string{
		"rate_limit_exceeded", "rate_limited", "slow_down", "rate_limit_error", "too_many_requests",
		"throttlingexception", "servicequotaexceededexception",
	}},
	{TimedOut, []string{"timeout", "timeout_error", "modeltimeoutexception"}},
	{Denied, []string{"permission_error", "accessdeniedexception"}},
	{Failed, []string{
		"overloaded_error", "modelnotreadyexception", "modelerrorexception", "modelstreamerrorexception",
		"internalserverexception", "serviceunavailableexception",
	}},
}

// invalidCodes only count if no status says more: servers use them for all errors of the client.
var invalidCodes = []string{"invalid_request_error", "badrequesterror", "validationexception"}

// byWords corrects a kind by the server's message, in small letters. The first row that fits counts.
var byWords = []struct {
	from  []Kind
	words *regexp.Regexp
	kind  Kind
}{
	{[]Kind{Failed}, anyOf(
		"failed to parse input", "does not match the expected", // llama.cpp
		"error parsing tool call", "tool call parsing failed", "failed to parse json", "xml syntax error", // Ollama
		"invalid sequence as part of tooluse", // Bedrock
	), Garbled},
	{[]Kind{Failed}, sharedContextWords, Limited},
	{[]Kind{Invalid, Failed, Denied}, tooLongWords, TooLong},
	// The request exceeds the limit per minute, so waiting doesn't help.
	{[]Kind{Limited}, anyOf("request too large"), TooLong},
	{[]Kind{NoCredit}, anyOf(`^(you exceeded|allocated quota).*error-code#token-limit`), Limited}, // Alibaba
	{[]Kind{Denied}, anyOf("prompt caching"), Invalid},
	// These take a backend away from all callers. Later in a 400, the words may be a caller's that the server repeats.
	{[]Kind{Invalid, Limited}, anyOf(`^(` + creditWords + `)`), NoCredit},
	{[]Kind{Denied}, anyOf(creditWords), NoCredit},
	{[]Kind{Invalid}, anyOf(`^(` + keyWords + `)`), KeyRefused},
	{[]Kind{Denied}, anyOf(keyWords), KeyRefused},
	{[]Kind{Invalid, Denied, KeyRefused}, anyOf(
		"model not exist", "not a valid model", "invalid model (name|id)", "does not exist or you do not have access",
		"access (to )?(the |this )?model", "model access", "model identifier", "on-demand throughput",
	), NoModel},
	// xAI's, DeepSeek's and OpenRouter's words. Later in a message, they may be a caller's that the server repeats.
	{[]Kind{Invalid}, anyOf(`^model not found: `, `^the supported api model names are `, `^model \S+ does not exist$`), NoModel},
	{[]Kind{Invalid}, anyOf(`^(the |this )?model (\S+ )?(has been|was) (deprecated|retired|decommissioned)\b`), NoModel},
	{[]Kind{Denied}, anyOf("marketplace", "use case details", "bedrock:invokemodel"), NoModel},
	{[]Kind{Failed}, anyOf(
		"input is not supported", "must not be empty", "requires --jinja", "failed to parse tool call arguments",
		"failed to parse messages", "failed to parse tools", "failed to load image",
		"json schema conversion failed", "failed to parse grammar", "invalid json schema",
		"jinja exception", "raise_exception", "roles must alternate", "no user query found",
		"image: unknown format", "required for image input",
		`(invalid|unsupported|unexpected|unknown)\b.{0,30}\b(temperature|top_[pk]|\w+_penalty|(reasoning[_ ])?effort|verbosity)\b`,
		`\b(temperature|top_[pk]|\w+_penalty|reasoning_effort|verbosity)\W{0,2} (must|should|is not|has to)\b`,
	), Invalid},
}

const (
	creditWords = `your credit balance|you have reached your [\w ]*usage limits|insufficient (balance|credit)`
	keyWords    = `incorrect api key|invalid (x-)?api[ -]key|api key (not valid|expired)|the security token|` +
		`the request signature we calculated|country, region, or territory|` +
		`(your|this|the) (api )?(key|account|organization) (has been|has|is|was) (revoked|disabled|deactivated|expired|suspended|blocked)`
)

// sharedContextWords are how llama.cpp ends all calls in progress when together they fill the context
// that its slots share. It refuses a single input that is too long with exceed_context_size_error.
var sharedContextWords = anyOf(`context size has been exceeded`)

// tooLongWords are how servers say that the input doesn't fit. They don't match a bound on the output that is too large.
var tooLongWords = anyOf(
	`max(imum)? (context|prompt|input|sequence|model) (length|size|window|tokens)`,
	`(prompt|input|request|context|conversation|messages?|text)( tokens?| length)? (is |are |was )?too (long|large)`,
	`too (large|long) (to process|for (the |this |requested )?model)`, `too many (input |prompt )tokens`,
	`(exceed\w*|longer than|larger than|greater than|over) (the |its |this )?(model's )?(max\w* |available |allowed )*context`,
	`(prompt|input|messages?)( token)?( count| length| tokens)?( \(?\d+( tokens)?\)?)? (exceed|is longer than)`,
	`context (length|window|size|limit) (\w+ )?exceeded`, `context the overflows`, `exceeded model token limit`,
	`reduce the length of the (messages|prompt)`, `total length of all messages is too long`,
	`range of input length`, `exceeds the maximum number of tokens`,
	"`inputs` (tokens|must have less than)", `exceeds? max\w* message tokens`,
	`context (length|window|size) (exceeds|has been exceeded)`, `(prompt|input) token (count of \d+ exceeds|limit exceeded)`,
	`too many (tokens: total|total text bytes)`, `model_context_window_exceeded`, `(content|text|output)': string too long`,
)

func anyOf(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }

var (
	moderationWords = anyOf(
		"moderat", "flagged", "guardrail", "safety", "content filter", "content polic", "content management",
		"usage polic", "usage guidelines", "inappropriate", "harmful", "prohibited content", "prompt injection",
	)
	// accountWords show that a refusal is about the operator's account, whatever has led to it.
	accountWords = anyOf(
		"(account|key) (has been|is|was)", "organization has been", "access was", "access to", "not authorized",
	)
	// A 403 that speaks of the request's content, and not of the operator's access, is the caller's error.
	contentWords = regexp.MustCompile(`\b(content|prompt|input|message|text|violat|polic)`)
	accessWords  = regexp.MustCompile(
		`<html|<!doctype|key|token|auth|credential|account|billing|credit|quota|region|country|\bip\b|network|firewall|\biam\b`)
	quotations = regexp.MustCompile("\\B'[^']*'\\B|`[^`]*`")
	// accountNames identify the operator's account: AWS resource names, and the organisations and
	// projects of OpenAI, Groq and Google.
	accountNames = anyOf(
		`arn:aws[\w-]*:\S+`, `\b(org|proj)[_-][A-Za-z0-9]{10,}`, `\bproject(_number:|s/| )\d{6,}`,
	)
	// accountLabels finds IDs that only the preceding word shows to be an account's, such as Anthropic's UUIDs.
	accountLabels = regexp.MustCompile(
		`(?i)\b((?:organi[sz]ation|org|team|account|workspace|project)(?: id)?\W{1,3})` +
			`(?:(?:org|proj)[_-][\w-]+|[0-9a-f]{8}-[0-9a-f-]{27})`)
)

// moderated reports whether a server's message or error code says that it refuses a request's content.
func moderated(text string) bool {
	text = strings.ReplaceAll(text, "_", " ")
	return moderationWords.MatchString(text) && !accountWords.MatchString(text)
}

// maxClassified is how much of a message is read.
const maxClassified = 4 << 10

// Classified returns f with the kind that the tables give it. A second call changes nothing.
func (f Failure) Classified() Failure {
	if f.classified {
		return f
	}
	f.classified = true
	text := strings.ToLower(f.Reason[:min(len(f.Reason), maxClassified)])
	said := strings.ToLower(strings.Join(f.Codes, " ")) + " " + text
	if f.Kind = f.kindByCode(); (f.Kind == KeyRefused || f.Kind == Denied) && moderated(said) {
		f.Kind = Filtered
	}
	for _, row := range byWords {
		searched := text
		if row.kind == NoModel { // which a caller's quoted text must not bring about
			searched = quotations.ReplaceAllString(text, "…")
		}
		if slices.Contains(row.from, f.Kind) && row.words.MatchString(searched) {
			f.Kind = row.kind
			break
		}
	}
	switch {
	case f.Kind == Denied && contentWords.MatchString(text) && !accessWords.MatchString(said):
		f.Kind = Filtered
	case f.Kind == Garbled: // the message quotes the model's output, which hasn't passed policy
		f.Reason, f.Wait = "the server can't parse the model's output", 0
	}
	f.Reason = accountLabels.ReplaceAllString(f.Reason, "${1}…")
	f.Reason = accountNames.ReplaceAllString(f.Reason, "…")
	return f
}

func (f Failure) kindByCode() Kind {
	has := func(codes []string) bool {
		return slices.ContainsFunc(f.Codes, func(code string) bool { return slices.Contains(codes, strings.ToLower(code)) })
	}
	for _, row := range byCode {
		if has(row.codes) {
			return row.kind
		}
	}
	if (f.Status == 0 && f.Kind == Failed || f.Status == http.StatusInternalServerError) && has(invalidCodes) {
		return Invalid
	}
	return f.Kind
}

// KindOf returns what a status means at most servers.
func KindOf(status int) Kind {
	switch status {
	case http.StatusPaymentRequired:
		return NoCredit
	case http.StatusUnauthorized:
		return KeyRefused
	case http.StatusForbidden:
		return Denied
	case http.StatusNotFound, http.StatusGone:
		return NoModel
	case http.StatusRequestEntityTooLarge:
		return TooLong
	case http.StatusTooManyRequests:
		return Limited
	case http.StatusRequestTimeout, http.StatusGatewayTimeout:
		return TimedOut
	case http.StatusFailedDependency, 498: // TGI's and Groq's for being overloaded
		return Failed
	}
	if status >= 400 && status < 500 {
		return Invalid
	}
	return Failed
}
