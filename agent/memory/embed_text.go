package memory

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// minHalved is the length in bytes below which a text isn't halved: every model takes that much.
const minHalved = 32

// embeddingCall says whose texts a connected model gets.
type embeddingCall struct {
	connected Connected
	request   EmbedRequest // without texts

	// These are set for values, which are tried again after a failure.
	unfinished *unfinished
	generation int64 // of the tenant's vectorState
}

// errUnusable is the cause of the error for a vector that can't be compared with any other.
var errUnusable = errors.New("unusable vector")

func (c embeddingCall) unusable() error {
	return fault.New(fault.Unavailable,
		"The model %q returns vectors of zeros or invalid numbers; the operator must connect a working embedding model.",
		c.request.Model).Because(errUnusable)
}

// batch returns the model's vectors as they are.
func (c embeddingCall) batch(ctx context.Context, texts ...string) ([][]float32, error) {
	c.request.Texts = texts

	return c.connected.Embed(ctx, c.request)
}

// one returns the unit vector of a text of any length.
func (c embeddingCall) one(ctx context.Context, text string) ([]float32, error) {
	vector, err := c.wholeOrHalved(ctx, text)
	if err != nil {
		return nil, err
	}
	if !usable(vector) {
		return nil, c.unusable()
	}

	return vector, nil
}

// wholeOrHalved returns the vector of a text. If the text is too long for the model, that is the mean
// of the vectors of its halves.
func (c embeddingCall) wholeOrHalved(ctx context.Context, text string) ([]float32, error) {
	vectors, err := c.batch(ctx, text)
	if err == nil {
		unit(vectors[0])
		return vectors[0], nil
	}
	if !isTooLong(err) || len(text) < minHalved {
		return nil, err
	}

	// No rule would recognise the two parts of a secret that is cut.
	redacted, redactErr := c.connected.Redact(ctx, c.request.TenantID, text)
	if redactErr != nil {
		return nil, redactErr
	}

	whole := c.digestOf(redacted)
	paid := c.unfinished.take(whole)

	vector, err := c.meanOfHalves(ctx, redacted, paid)
	mayBeTriedAgain := err != nil && !refusesText(err) && !errors.Is(err, errUnusable)
	if mayBeTriedAgain {
		c.unfinished.keep(whole, paid)
	}

	return vector, err
}

// meanOfHalves returns the mean of the vectors of a redacted text's halves, at unit length. A half
// that is still too long is halved again.
func (c embeddingCall) meanOfHalves(ctx context.Context, text string, paid paidParts) ([]float32, error) {
	var mean []float32
	at := middle(text)

	for _, half := range []string{text[:at], text[at:]} {
		if half = strings.TrimSpace(half); half == "" {
			continue
		}

		vector, err := c.part(ctx, half, paid)
		if err != nil {
			return nil, err
		}
		if mean == nil {
			mean = make([]float32, len(vector))
		}
		if len(vector) != len(mean) {
			return nil, c.unusable()
		}

		for i, x := range vector {
			mean[i] += x * float32(len(half))
		}
	}

	unit(mean)

	return mean, nil
}

// part returns the unit vector of a part of a redacted text, and notes it in paid. There, nil
// stands for a part that is too long, because a refusal may count against a rate limit too.
func (c embeddingCall) part(ctx context.Context, text string, paid paidParts) ([]float32, error) {
	key := c.digestOf(text)
	vector, tried := paid[key]
	if vector != nil {
		return vector, nil
	}
	if tried {
		return c.meanOfHalves(ctx, text, paid)
	}

	vectors, err := c.batch(ctx, text)
	if isTooLong(err) && len(text) >= minHalved {
		paid[key] = nil
		return c.meanOfHalves(ctx, text, paid)
	}
	if err != nil {
		return nil, err
	}

	unit(vectors[0])
	paid[key] = vectors[0]

	return vectors[0], nil
}

// middle returns where to halve a text: at a space near its middle, or else between two characters.
func middle(text string) int {
	at := runeStart(text, len(text)/2)
	if space := strings.LastIndexFunc(text[:at], unicode.IsSpace); space > at*3/4 {
		return space
	}

	return at
}

// runeStart returns the start of the character that has the byte at an offset.
func runeStart(text string, at int) int {
	for at > 0 && !utf8.RuneStart(text[at]) {
		at--
	}

	return at
}

// isTooLong reports whether a shorter text may be accepted.
func isTooLong(err error) bool { return model.Overflows(err) && refusesText(err) }

// refusesText reports whether an error is due to a text, and not to the model, its key or the budget.
func refusesText(err error) bool {
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Code == fault.QuotaExceeded {
		return e.Details["quota"] == "max_tokens_per_request"
	}
	return slices.Contains([]fault.Code{fault.InvalidRequest, fault.PayloadTooLarge, fault.PolicyBlocked}, fault.CodeOf(err))
}
