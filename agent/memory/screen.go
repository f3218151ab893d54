package memory

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Screen returns what a connected model may get of a JSON value, or nil for nothing. It binds the
// values and the queries of a run to its ruleset. A nil Screen passes everything.
type Screen func(value json.RawMessage) json.RawMessage

// text returns the text of a value for a connected model. Some rules need the names of members, and
// others match only once the texts are joined, so both forms are screened, and only then cut.
func (s Screen) text(value json.RawMessage) string {
	if s != nil {
		value = s(rawjson.Quote(textOf(s(value), MaxValue)))
	}
	return textOf(value, maxConnected)
}

// The forms of a screening, which is what a Screen has left of a value. It is stored beside the value,
// because the value is embedded later, and again for each new model, when the run is long gone.
const (
	screenedWhole = '=' // the Screen has changed nothing
	screenedText  = 't' // followed by the text
)

// screening returns the screening of a value, or nil without a Screen.
func (s Screen) screening(value json.RawMessage) []byte {
	if s == nil {
		return nil
	}
	if text := s.text(value); text != textOf(value, maxConnected) {
		return append([]byte{screenedText}, text...)
	}
	return []byte{screenedWhole}
}

// setScreening stores the screening of the version of a value that was stored at updated, or deletes it.
func setScreening(tx storage.Tx, p place, updated time.Time, screening []byte) {
	if screening == nil {
		tx.Delete(screeningKey(p))
		return
	}
	tx.Set(screeningKey(p), slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(updated.UnixMilli())), screening))
}

// embeddable is a value that a connected model is to embed.
type embeddable struct {
	place
	updated time.Time
	// text is what its screening has left. A value without a screening has unscreened instead.
	text       string
	unscreened json.RawMessage
	// cut means that its own text is used, and is longer than maxConnected.
	cut bool
}

// readEmbeddable reads the screening of a value. An old value may still have the screening
// of the version before, which doesn't count.
func readEmbeddable(r storage.Reader, p place, rec *record) (embeddable, error) {
	v := embeddable{place: p, updated: rec.updated}

	raw, err := r.Get(screeningKey(p))
	switch {
	case len(raw) <= updatedBytes || int64(binary.BigEndian.Uint64(raw)) != rec.updated.UnixMilli():
		v.unscreened = slices.Clone(rec.value)
		v.cut = hasMoreText(rec.value, maxConnected)
	case raw[updatedBytes] == screenedWhole:
		v.text = textOf(rec.value, maxConnected)
		v.cut = hasMoreText(rec.value, maxConnected)
	default:
		v.text = string(raw[updatedBytes+1:])
	}

	return v, err
}

// screenedText returns what the Screens leave of a value's text.
func (s *Store) screenedText(ctx context.Context, v embeddable) (string, error) {
	if v.unscreened == nil {
		return v.text, nil
	}
	if s.defaultScreen == nil {
		return textOf(v.unscreened, maxConnected), nil
	}

	screen, err := s.defaultScreen(ctx, v.tenantID, v.namespace)

	return screen.text(v.unscreened), err
}

// textToEmbed returns the text that the gateway gets of a value, or "" if the model may get none.
func (s *Store) textToEmbed(ctx context.Context, v embeddable) (string, error) {
	text, err := s.screenedText(ctx, v)
	if err != nil || !v.mayBeCut(text) {
		return text, err
	}

	// The cut may have left the beginning of a secret, which no rule recognises. So the end is dropped,
	// after redacting, or that would be another such cut.
	redacted, err := s.connected.Redact(ctx, v.tenantID, text)
	if refusesText(err) {
		return "", nil
	}
	if err != nil || len(redacted) <= cutMargin {
		return "", err
	}

	return redacted[:runeStart(redacted, len(redacted)-cutMargin)], nil
}

// cutMargin is how many bytes are dropped from the end of a text that was cut at maxConnected.
const cutMargin = 1 << 10

// mayBeCut reports whether the screened text of v may end within a secret. A text that was cut can be
// short, after trimming and normalising, and a Screen can make a text longer than its value.
func (v embeddable) mayBeCut(text string) bool {
	return v.cut || len(text) > maxConnected-cutMargin
}

func screeningKey(p place) string {
	return tenancy.TenantKey(p.tenantID, "memory_screened", p.namespace, p.key)
}
