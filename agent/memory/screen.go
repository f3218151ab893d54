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

// storedText returns the text of a value as it was screened, and false if it wasn't. A leader of an
// earlier release leaves the screening of the version before, which doesn't count.
func storedText(r storage.Reader, p place, rec *record) (text string, screened bool, err error) {
	raw, err := r.Get(screeningKey(p))
	switch {
	case len(raw) <= updatedBytes || int64(binary.BigEndian.Uint64(raw)) != rec.updated.UnixMilli():
		return "", false, err
	case raw[updatedBytes] == screenedWhole:
		return textOf(rec.value, maxConnected), true, nil
	}
	return string(raw[updatedBytes+1:]), true, nil
}

// unscreenedText returns the text of a value that has no screening.
func (s *Store) unscreenedText(ctx context.Context, p place, value json.RawMessage) (string, error) {
	if s.defaultScreen == nil {
		return textOf(value, maxConnected), nil
	}
	screen, err := s.defaultScreen(ctx, p.tenantID, p.namespace)
	return screen.text(value), err
}

func screeningKey(p place) string {
	return tenancy.TenantKey(p.tenantID, "memory_screened", p.namespace, p.key)
}
