// Package jsonbody encodes the JSON body of a request without copying its long texts again. The
// body is a list of pieces, in which each long text is the encoding that a memo.Memo has of it.
package jsonbody

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"io"
	"slices"
	"sync"

	"github.com/nexixai/agentos/internal/memo"
)

const (
	// minPiece is the length from which a value becomes a piece of its own.
	minPiece = 128
	// maxJoined is the size up to which Reader joins the pieces: net/http sends a body in the same
	// packet as the header only if it knows the reader's type and its buffer has room for both.
	maxJoined = 4 << 10
	// placeholder stands for a piece while the JSON around it is written.
	placeholder = `""`
)

// Encoded is a valid, compact JSON value. Marshal neither checks nor caches it.
type Encoded []byte

// Body is a JSON text in pieces. They are shared and must not be modified.
type Body [][]byte

// Len returns the size of the text in bytes.
func (b Body) Len() (n int) {
	for _, piece := range b {
		n += len(piece)
	}
	return n
}

// Reader returns a new reader of the text.
func (b Body) Reader() io.Reader {
	switch {
	case len(b) == 1:
		return bytes.NewReader(b[0])
	case b.Len() <= maxJoined:
		return bytes.NewReader(slices.Concat(b...))
	}
	return &reader{rest: b}
}

type reader struct {
	piece []byte
	rest  Body
}

// Read fills p as far as possible, because each read becomes a write to the connection.
func (r *reader) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(r.piece) == 0 {
			if len(r.rest) == 0 {
				return n, io.EOF
			}
			r.piece, r.rest = r.rest[0], r.rest[1:]
		}
		copied := copy(p[n:], r.piece)
		r.piece, n = r.piece[copied:], n+copied
	}
	return n, nil
}

type (
	quoteKey   struct{}
	compactKey struct{}
)

// Quote returns text as a JSON string. m may be nil.
func Quote(m *memo.Memo, text string) Encoded {
	return memo.Text(m, quoteKey{}, text, func() Encoded { return quote(text) })
}

// QuoteBytes is like Quote.
func QuoteBytes(m *memo.Memo, text []byte) Encoded {
	return memo.Bytes(m, quoteKey{}, text, func() Encoded { return quote(text) })
}

func quote[S string | []byte](text S) Encoded {
	quoted, _ := jsontext.AppendQuote(make([]byte, 0, len(text)+len(text)/16+8), text) // it replaces invalid UTF-8
	return quoted
}

// Remember tells m that text was decoded from the JSON string quoted, which is then sent as it is.
// quoted must be valid UTF-8.
func Remember(m *memo.Memo, text string, quoted []byte) {
	if len(text) >= minPiece {
		memo.Text(m, quoteKey{}, text, func() Encoded { return quoted })
	}
}

// Marshal encodes v like encoding/json, but without the escapes that only browsers need. Long
// strings and json.RawMessages are encoded once for each m, which may be nil.
func Marshal(m *memo.Memo, v any) (Body, error) {
	w := writers.Get().(*writer)
	defer w.release()
	w.memo = m
	var frame bytes.Buffer
	if err := jsonv2.MarshalWrite(&frame, v, w.options); err != nil {
		return nil, err
	}
	body, from := make(Body, 0, 2*len(w.pieces)+1), 0
	for _, p := range w.pieces {
		body, from = append(body, frame.Bytes()[from:p.end-len(placeholder)], p.value), p.end
	}
	return append(body, frame.Bytes()[from:]), nil
}

func textOptions() jsonv2.Options {
	return jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))
}

// writer collects the long values, and writes placeholders for them.
type writer struct {
	memo    *memo.Memo
	pieces  []piece
	options jsonv2.Options // call the writer's methods
}

// writers keeps writers for their options, which are expensive to build and cache what they learn of types.
var writers = sync.Pool{New: func() any {
	w := new(writer)
	w.options = jsonv2.JoinOptions(textOptions(), jsonv2.WithMarshalers(jsonv2.JoinMarshalers(
		jsonv2.MarshalToFunc(w.text), jsonv2.MarshalToFunc(w.raw), jsonv2.MarshalToFunc(w.encoded),
	)))
	return w
}}

// release returns w to the pool. It keeps no reference to a text.
func (w *writer) release() {
	w.memo, w.pieces = nil, nil
	writers.Put(w)
}

type piece struct {
	end   int // the offset after its placeholder
	value Encoded
}

func (w *writer) text(enc *jsontext.Encoder, text *string) error {
	// A name can't be a piece: the encoder sorts a map's keys by what was written for them.
	kind, written := enc.StackIndex(enc.StackDepth())
	if isName := kind == '{' && written%2 == 0; isName || len(*text) < minPiece {
		return enc.WriteToken(jsontext.String(*text))
	}
	return w.add(enc, Quote(w.memo, *text))
}

func (w *writer) raw(enc *jsontext.Encoder, raw *json.RawMessage) error {
	switch {
	case *raw == nil:
		return enc.WriteToken(jsontext.Null)
	case len(*raw) < minPiece || w.memo == nil:
		return enc.WriteValue(jsontext.Value(*raw))
	}
	compact := memo.Bytes(w.memo, compactKey{}, *raw, func() Encoded {
		switch compact, err := jsontext.AppendFormat(nil, *raw, textOptions()); {
		case err != nil:
			return nil
		case bytes.Equal(compact, *raw):
			return Encoded(*raw) // no second copy is kept
		default:
			return compact
		}
	})
	if compact == nil {
		return enc.WriteValue(jsontext.Value(*raw)) // which says what is wrong
	}
	return w.add(enc, compact)
}

func (w *writer) encoded(enc *jsontext.Encoder, value *Encoded) error {
	if len(*value) < minPiece {
		return enc.WriteValue(jsontext.Value(*value))
	}
	return w.add(enc, *value)
}

func (w *writer) add(enc *jsontext.Encoder, value Encoded) error {
	err := enc.WriteToken(jsontext.String(""))
	w.pieces = append(w.pieces, piece{int(enc.OutputOffset()), value})
	return err
}
