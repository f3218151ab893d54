package mask

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/nexixai/agentos/internal/rawjson"
)

// Set has the credentials that one server may know. The zero value is empty, and nil masks nothing. It
// is safe for concurrent use.
type Set struct {
	mu sync.Mutex
	// known maps each credential to whether results are searched for it.
	known               map[string]bool
	inResults, inErrors patterns
	longest             int // of the credentials in results, in bytes
}

// Add adds credentials. Plain words with fewer than MinOpaque bytes are masked only in errors.
func (s *Set) Add(credentials ...string) {
	for _, c := range credentials {
		s.add(c, isSecret(c, true))
	}
}

func (s *Set) add(credential string, inResults bool) {
	if s == nil || len(credential) < MinInError {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	wasInResults, known := s.known[credential]
	if !known {
		s.inErrors = s.inErrors.with(credential)
	}
	if inResults && !wasInResults {
		s.inResults = s.inResults.with(credential)
		s.longest = max(s.longest, len(credential))
	}

	if s.known == nil {
		s.known = make(map[string]bool)
	}
	s.known[credential] = inResults || wasInResults
}

func (s *Set) forResults() (_ patterns, longest int) {
	if s == nil {
		return nil, 0
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inResults, s.longest
}

// Bytes returns a result without the credentials. If it has none, that is the same slice.
func (s *Set) Bytes(result []byte) []byte {
	secrets, _ := s.forResults()
	return secrets.mask(result)
}

// Text is Bytes for a string.
func (s *Set) Text(result string) string {
	secrets, _ := s.forResults()
	return secrets.maskText(result)
}

// JSON is Bytes for valid JSON. If a credential is outside its strings, the whole becomes a string.
func (s *Set) JSON(result json.RawMessage) json.RawMessage {
	masked := s.Bytes(result)
	if bytes.Equal(masked, result) || rawjson.Valid(masked) {
		return masked
	}
	return rawjson.Quote(string(masked))
}

// Message returns the text of an error without the credentials, including the short ones.
func (s *Set) Message(text string) string {
	if s == nil {
		return text
	}

	s.mu.Lock()
	secrets := s.inErrors
	s.mu.Unlock()

	return secrets.maskText(text)
}

// Error returns err, or an error that wraps it and whose text lacks the credentials.
func (s *Set) Error(err error) error {
	if err == nil {
		return nil
	}

	text := err.Error()
	if masked := s.Message(text); masked != text {
		return &maskedError{masked, err}
	}
	return err
}

// maskedError keeps an error in the chain of another, with another text.
type maskedError struct {
	text string
	err  error
}

// Error implements error.
func (e *maskedError) Error() string { return e.text }

// Unwrap returns the error.
func (e *maskedError) Unwrap() error { return e.err }

type contextKey struct{}

// NewContext returns a context for requests to the server of s. A client that adds a credential to
// such a request has to add it to s first.
func NewContext(ctx context.Context, s *Set) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the Set of ctx, or nil.
func FromContext(ctx context.Context) *Set {
	s, _ := ctx.Value(contextKey{}).(*Set)
	return s
}

// Response masks the body of a response, unless s has nothing to look for.
func (s *Set) Response(response *http.Response) {
	if secrets, _ := s.forResults(); len(secrets) > 0 {
		response.Body = s.Body(response.Body)
	}
}
