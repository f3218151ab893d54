package decoders_test

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// answerRows returns the decoders of what models, tools and other agents answer.
func answerRows(*testing.T) []row {
	return slices.Concat(modelRows(), toolRows(), mcpMessageRows(), signInRows())
}

// The sizes of the inputs. An answer may have many more bytes than one event of a stream.
const (
	answerSize = 3 << 20
	eventSize  = 900 << 10
	errorSize  = 60 << 10
)

// fillEach is fill for several templates.
func fillEach(size int, templates ...string) (inputs []input) {
	for _, template := range templates {
		for _, in := range fill(template, size) {
			inputs = append(inputs, input{in.name + " in " + template, in.data})
		}
	}
	return inputs
}

// repeated returns an input that begins with first, and repeats piece up to answerSize.
func repeated(name, first, piece string) input {
	return input{name, []byte(first + strings.Repeat(piece, answerSize/len(piece)))}
}

// server answers requests without a network.
type server func(*http.Request) *http.Response

func (s server) Do(r *http.Request) (*http.Response, error)        { return s(r), nil }
func (s server) RoundTrip(r *http.Request) (*http.Response, error) { return s(r), nil }

// respond returns a response whose body consists of the pieces, without copying them.
func respond(r *http.Request, status int, mediaType string, pieces ...[]byte) *http.Response {
	var readers []io.Reader
	for _, piece := range pieces {
		readers = append(readers, bytes.NewReader(piece))
	}
	return &http.Response{
		StatusCode: status, Header: http.Header{"Content-Type": {mediaType}}, Request: r, ContentLength: -1,
		Body: io.NopCloser(io.MultiReader(readers...)),
	}
}

// always returns a server that has one answer for every request.
func always(status int, mediaType string, body []byte) server {
	return func(r *http.Request) *http.Response { return respond(r, status, mediaType, body) }
}

const jsonType = "application/json"

// hasRow reports whether the name of a row begins with these words.
func hasRow(rows []row, words string) bool {
	return slices.ContainsFunc(rows, func(r row) bool { return strings.HasPrefix(r.name+" ", words+" ") })
}
