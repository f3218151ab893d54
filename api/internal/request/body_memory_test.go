package request

import (
	"math"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
)

// A bound below the exact count would let a body take memory that nobody has reserved.
func TestMostValues(t *testing.T) {
	for text, want := range map[string]int{
		`{"a":[1,2,{}],"b":"x"}`: 7,
		`["a,[{\",b",1]`:         3,
		`["a\\",1,"\\\",",2]`:    5,
		`["",""]`:                3,
		`[1,"open,[`:             3,
	} {
		exact := rawjson.CountValues([]byte(text), math.MaxInt)
		if got := mostValues([]byte(text)); got != want || got < exact {
			t.Errorf("%s: got %d, want %d and at least %d", text, got, want, exact)
		}
	}
}
