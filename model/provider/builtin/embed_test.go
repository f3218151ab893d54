package builtin_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// Stored vectors are compared with those of new queries, so the model must give what Preview 9 gave.
func TestProvider_EmbedIsStable(t *testing.T) {
	texts := []string{"", "a", "ab", "Grüße, 42 Lampen!", "東京の天気", "?! …", "\xff\xfe", "in\xffvalid İstanbul internationalisation"}
	resp, err := builtin.New().Embed(t.Context(), builtin.Embed, &model.EmbedRequest{Texts: texts})
	if err != nil {
		t.Fatal(err)
	}

	const want = "556a8c80b9d8c5e4935733b1b2d77abff3b459e4abd1c4b4f075fa12d8a76a1b"
	if got := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%.6f", resp.Vectors))); got != want {
		t.Errorf("got vectors with the hash %s, want %s", got, want)
	}
}
