package transport

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"reflect"

	"github.com/nexixai/agentos/internal/rawjson"
)

// Limits on the memory that one JSON text of a server takes when it is decoded, in bytes. Strings
// aren't counted, because the size of the text bounds them.
const (
	maxDecoded = 2 << 20
	// rawValueSize is counted for each value within JSON that is kept as it is, and may be decoded later.
	rawValueSize = 4
	// maxUncounted is the size of a text that is too short to reach maxDecoded.
	maxUncounted = 16 << 10
)

// ErrTooManyValues is the error by which a decoding method refuses a value that is too large.
var ErrTooManyValues = errors.New("transport: the response has too many values")

// lenient accepts what model servers send: a token may end within a character, proxies repeat names,
// and Bedrock writes both "message" and "Message". Names match as in encoding/json.
var lenient = json.JoinOptions(
	jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true),
	json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true),
)

// A Chunk is one event or line of a stream, or a whole answer in the same form.
type Chunk interface {
	// Size returns about how many bytes of the chunk become part of the answer.
	Size() int
}

// DecodeChunk decodes data into an empty chunk, like Client.Decode. It waits while the node is short
// of memory for the answer.
func (r *Response) DecodeChunk(data []byte, chunk Chunk) error {
	if err := r.client.Decode(data, chunk); err != nil {
		return err
	}

	r.keep(chunk.Size())
	return nil
}

// Decode decodes JSON that the server sent. It returns an error that says so if the JSON is invalid,
// is nested too deeply, or has too many values. Fields that v doesn't have, such as logprobs, don't count.
func (c *Client) Decode(raw []byte, v any) error {
	if rawjson.Deeper(raw, maxDepth) {
		return c.Odd("a response that is nested too deeply")
	}

	options := lenient
	if len(raw) > maxUncounted {
		options = json.JoinOptions(lenient, json.WithUnmarshalers(decodedSizeLimit()))
	}
	return c.decodingError(json.Unmarshal(raw, v, options))
}

// decodingError converts an error of the JSON library, which may be nil.
func (c *Client) decodingError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrTooManyValues):
		return c.TooLarge("a response with too many values")
	}
	return c.odd("a response with invalid or unexpected JSON", err)
}

// decodedSizeLimit returns the hook that stops the decoding of one text at maxDecoded. The library
// calls the hook before each value that it stores.
func decodedSizeLimit() *json.Unmarshalers {
	left := maxDecoded
	return json.UnmarshalFromFunc(func(d *jsontext.Decoder, target any) error {
		left -= int(reflect.TypeOf(target).Elem().Size())
		if left < 0 {
			return ErrTooManyValues
		}

		takesRaw, ok := target.(json.Unmarshaler)
		if !ok {
			return errors.ErrUnsupported // the library decodes the value
		}

		raw, err := d.ReadValue()
		if err != nil {
			return err
		}
		left -= rawValueSize * rawjson.CountValues(raw, left/rawValueSize)
		if left < 0 {
			return ErrTooManyValues
		}
		return takesRaw.UnmarshalJSON(raw)
	})
}
