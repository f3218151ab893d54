package meter

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
)

// The count of a request that has ended must neither keep waiting nor take the turn of another.
func TestTurns_EndWithTheRequest(t *testing.T) {
	m, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	texts := []string{strings.Repeat("The committee has reviewed the report. ", 2_000)}
	m.CountTexts("openai", "gpt-4.1", []string{"Load the vocabulary."})

	synctest.Test(t, func(t *testing.T) {
		m.turns = turns.New(turns.Options{Slots: 1})
		m.turns.Acquire("first", nil)

		done := make(chan struct{})
		results := make(chan bool, 4)
		for _, c := range []model.Counting{{TenantID: "a", Done: done}, {TenantID: "b", Done: done}, {TenantID: "b"}, {TenantID: "c"}} {
			go func() {
				_, exact := m.For(c).CountTexts("openai", "gpt-4.1", texts)
				results <- exact
			}()
			synctest.Wait()
		}

		close(done)
		got := []bool{<-results, <-results}
		m.turns.Release()
		got = append(got, <-results, <-results)

		if want := []bool{false, false, true, true}; !slices.Equal(got, want) {
			t.Errorf("got the exactness %v, want %v", got, want)
		}
		m.turns.Acquire("last", nil) // a lost slot would be a deadlock
	})
}

// No text may keep a turn for longer than a bounded piece takes.
func TestCutPiece_IsBounded(t *testing.T) {
	for _, unit := range []string{"a", "A", " ", "\n", "7", "語", "🙂", "{},", "a'", "\u0301", "\x80", "\xe6\x97"} {
		text := strings.Repeat(unit, 100_000)
		var joined strings.Builder
		for rest := text; rest != ""; {
			var piece string
			piece, rest, _ = cutPiece(rest)
			if piece == "" || len(piece) > maxPieceBytes {
				t.Fatalf("%q: got a piece of %d bytes, want 1 to %d", unit, len(piece), maxPieceBytes)
			}
			joined.WriteString(piece)
		}
		if joined.String() != text {
			t.Errorf("%q: the pieces differ from the text", unit)
		}
	}
}
