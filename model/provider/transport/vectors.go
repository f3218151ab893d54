package transport

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/model"
)

// Limits on an answer with embeddings.
const (
	maxDimensions = 1 << 16
	// maxNumbers is for all vectors together.
	maxNumbers = model.MaxEmbedTexts * 8192
	// numberText is the room for a number and its indentation, in bytes, in addition to maxAnswer.
	numberText = 64
)

var errNoVector = errors.New("transport: an embedding must be a list of numbers")

// Embeddings is like JSON for an answer whose vectors have the type []float32. It decodes the answer
// as it arrives, because the text of a vector is many times as large as the vector.
func (c *Client) Embeddings(ctx context.Context, r Request, answer any) error {
	resp, err := c.Do(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Close()

	vectors := vectorDecoder{response: resp}
	hooks := json.JoinUnmarshalers(json.UnmarshalFromFunc(vectors.decode), decodedSizeLimit())
	err = json.UnmarshalRead(resp, answer, lenient, json.WithUnmarshalers(hooks))
	if err != nil && resp.failure != nil {
		return resp.failure
	}
	return c.decodingError(err)
}

// vectorDecoder decodes the vectors of one answer.
type vectorDecoder struct {
	response *Response
	buffer   []float32
	vectors  int
	numbers  int
}

func (v *vectorDecoder) decode(d *jsontext.Decoder, vector *[]float32) error {
	v.vectors++
	if v.vectors > model.MaxEmbedTexts {
		return ErrTooManyValues
	}

	from := d.InputOffset()
	start, err := d.ReadToken()
	if err != nil || start.Kind() == 'n' {
		return err
	}
	if start.Kind() != '[' {
		return errNoVector
	}

	v.buffer = v.buffer[:0]
	for d.PeekKind() != ']' {
		if err := v.appendNumber(d); err != nil {
			return err
		}
	}
	*vector = slices.Clone(v.buffer)

	v.response.left += min(d.InputOffset()-from, int64(numberText*len(v.buffer)))
	v.response.keep(4 * len(v.buffer))
	_, err = d.ReadToken()
	return err
}

func (v *vectorDecoder) appendNumber(d *jsontext.Decoder) error {
	v.numbers++
	if v.numbers > maxNumbers || len(v.buffer) == maxDimensions {
		return ErrTooManyValues
	}

	raw, err := d.ReadValue()
	if err != nil {
		return err
	}

	var number float64
	if raw.Kind() != 'n' { // servers write NaN as null
		number, err = strconv.ParseFloat(string(raw), 32)
	}
	if err != nil {
		return errNoVector
	}
	v.buffer = append(v.buffer, float32(number))
	return nil
}
