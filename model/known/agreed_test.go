package known_test

import (
	"encoding/json"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/known"
)

// TestPrice_Agreed checks that each price on which both public lists agree is the node's. "make models"
// writes the file of those prices, without the code that makes the node's list.
//
// Requirements: B5.
func TestPrice_Agreed(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("testdata/agreed.json")
	if err != nil {
		t.Fatal(err)
	}

	var agreed map[string]map[string]float64
	if err := json.Unmarshal(raw, &agreed); err != nil || len(agreed) < 100 {
		t.Fatalf("got %d models and the error %v, want at least 100", len(agreed), err)
	}

	for id, rates := range agreed {
		kind, name, _ := strings.Cut(id, "/")
		p, _ := known.Price(kind, name)
		got := map[string]int64{"input": p.InputNUSD, "output": p.OutputNUSD, "cached": p.CachedInputNUSD, "write": p.InputNUSD}
		if p.CacheWriteNUSD != nil {
			got["write"] = *p.CacheWriteNUSD
		}
		for _, long := range p.Long {
			got["long_input"] = long.InputNUSD
			got["long_output"] = long.OutputNUSD
		}

		for rate, usd := range rates {
			if want := int64(math.Round(usd * 1e9)); got[rate] != want {
				t.Errorf("%s, %s: got %d nano-dollars per million tokens, want %d", id, rate, got[rate], want)
			}
		}
	}
}
