package toolauth

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// A token is masked wherever the reads split it, and all other bytes stay as they are.
func FuzzMaskToken(f *testing.F) {
	const token = "abab0123456789ab"
	for _, text := range []string{"", token, "ab" + token + token + " aba", token[:15] + "\n\n"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		want := strings.ReplaceAll(text, token, strings.Repeat("*", len(token)))
		for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
			got, err := io.ReadAll(maskToken(io.NopCloser(split(strings.NewReader(text))), token))
			if err != nil || string(got) != want {
				t.Errorf("got %q and the error %v, want %q", got, err, want)
			}
		}
	})
}

// An event must arrive while its stream stays open.
func TestMaskToken_Streams(t *testing.T) {
	const event = "data: ab\n\n"
	rest := strings.NewReader("later")
	body := maskToken(io.NopCloser(io.MultiReader(strings.NewReader(event), rest)), "abab0123456789ab")

	got, err := io.ReadAll(io.LimitReader(body, int64(len(event))))
	if err != nil || string(got) != event || rest.Len() != len("later") {
		t.Errorf("got %q, the error %v and %d unread bytes, want %q without a further read", got, err, rest.Len(), event)
	}
}
