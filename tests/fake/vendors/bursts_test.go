package vendors_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// writeLog records each write.
type writeLog struct {
	*httptest.ResponseRecorder
	writes []string
}

func (l *writeLog) Write(p []byte) (int, error) {
	l.writes = append(l.writes, string(p))
	return len(p), nil
}

// Tests with a tidy stream miss what happens with a provider's.
func TestBurstWriter(t *testing.T) {
	const (
		event = "data: {\"text\":\"荷物\",\"more\":\"members\"}\n\n"
		count = 5000
	)
	stream := func() []string {
		log := &writeLog{ResponseRecorder: httptest.NewRecorder()}
		w := vendors.NewBurstWriter(log, "name")
		for range count {
			fmt.Fprint(w, event)
			w.Flush()
		}
		w.Drain()
		return log.writes
	}

	writes := stream()
	if strings.Join(writes, "") != strings.Repeat(event, count) {
		t.Error("the writes don't add up to the stream")
	}
	if !slices.Equal(writes, stream()) {
		t.Error("the same seed gave other writes")
	}

	for kind, is := range map[string]func(string) bool{
		"has over 160 events":     func(w string) bool { return len(w) > 160*len(event) },
		"ends inside an event":    func(w string) bool { return w != "" && !strings.HasSuffix(w, "\n\n") },
		"ends inside a character": func(w string) bool { return !utf8.ValidString(w) },
	} {
		if !slices.ContainsFunc(writes, is) {
			t.Errorf("no write %s", kind)
		}
	}
}
