package policy_test

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/model"
)

// A buyer's stream equals its answer however it is split, and has no value of the seller.
//
// Requirements: B4.
func TestReversible_BuyerStream(t *testing.T) {
	t.Parallel()
	e := reversibleEngine(t)

	const card, key, own = "4111 1111 1111 1111", "sk-zq7Hc2LmX9vB4nT6yR1wE8uK", "ann@example.com"
	rapid.Check(t, func(rt *rapid.T) {
		request := userSays("Use the card "+card+" and the key "+key+".", "I am "+own)
		request.Buyer = &model.Buyer{Texts: []string{request.Messages[1].Content}, SharesValues: rapid.Bool().Draw(rt, "shares")}
		x := send(t, e, "tnt_a", request)

		words := append([]string{" card " + card + " and ", " " + key + " ", "x", " ", "\n", `{"a":"`, `"}`, "[", "é"}, x.found...)
		written := strings.Join(rapid.SliceOfN(rapid.SampledFrom(words), 0, 12).Draw(rt, "words"), "")
		m := model.Message{Role: "assistant", Content: written + "\n" + x.found[2] + " " + x.found[0]}

		answer, _ := x.answer(t, m)
		hasCard := strings.Contains(answer.Content, card)
		if strings.Contains(answer.Content, key) || !strings.Contains(answer.Content, own) || hasCard != request.Buyer.SharesValues {
			rt.Fatalf("got %q, want the buyer's address, no key, and the card only if it is shared", answer.Content)
		}

		streamed, _, err := x.streamed(m, rapid.IntRange(1, 40).Draw(rt, "size"))
		if err != nil || streamed != answer.Content {
			rt.Fatalf("got the stream %q and the error %v, want %q", streamed, err, answer.Content)
		}
	})
}
