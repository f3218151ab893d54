package receipt

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Nanos is money in nano-dollars, never negative. In JSON it is a string of decimal digits, which
// no reader rounds.
type Nanos int64

// MarshalText implements encoding.TextMarshaler.
func (n Nanos) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(n), 10), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Nanos) UnmarshalText(b []byte) error {
	v, err := strconv.ParseUint(string(b), 10, 63)
	if err != nil {
		return errors.New("an amount must be a string of digits, in nano-dollars")
	}
	*n = Nanos(v)
	return nil
}

// USD returns n in dollars with nine decimals.
func (n Nanos) USD() string { return money.Decimal(int64(n)) }

// String returns n as people read it, such as "$0.50".
func (n Nanos) String() string { return money.Format(int64(n)) }

// add adds two numbers that aren't negative. It saturates, so that a hostile peer's amounts can
// neither wrap a sum around nor stop a statement, and the order of additions doesn't matter.
func add[T ~int64](a, b T) T { return a + min(b, math.MaxInt64-a) }

// Hash is a SHA-256 hash. In JSON it is lower-case hexadecimal.
type Hash [sha256.Size]byte

// String returns h in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(b []byte) error {
	if len(b) == hex.EncodedLen(len(h)) {
		if _, err := hex.Decode(h[:], b); err == nil && h.String() == string(b) {
			return nil
		}
	}
	return errors.New("a hash must be 64 lower-case hexadecimal digits")
}

func hashOf(text string) Hash { return sha256.Sum256([]byte(text)) }

// SaltSize is the length of a salt in bytes.
const SaltSize = 32

// Month is a month in UTC, such as "2026-12". Months compare as strings.
type Month string

const monthLayout = "2006-01"

// MonthOf returns the month of t.
func MonthOf(t time.Time) Month { return Month(t.UTC().Format(monthLayout)) }

// Valid reports whether m is well-formed.
func (m Month) Valid() bool { return MonthOf(m.Start()) == m }

// Start returns the first instant of m.
func (m Month) Start() time.Time {
	t, _ := time.Parse(monthLayout, string(m))
	return t
}

// End returns the first instant after m.
func (m Month) End() time.Time { return m.Start().AddDate(0, 1, 0) }

func validTime(t time.Time) bool {
	_, offset := t.Zone()
	return offset == 0 && t.Year() >= 1970 && t.Year() < 9999
}

// encode returns the one encoding of a signed value. It returns "", which no decoder accepts, for a
// time that JSON can't hold.
func encode(v any) string {
	b, _ := json.Marshal(v)
	return string(b)
}

// decodeExact decodes signed text, and accepts only what encode writes. So the text has a single
// meaning: no repeated, unknown or missing member, and no other spelling of a value.
func decodeExact(what, text string, limit int, v any) error {
	if len(text) > limit {
		return fmt.Errorf("the %s exceeds %d bytes", what, limit)
	}
	if strictjson.DecodeTolerant([]byte(text), v) != nil || encode(v) != text {
		return fmt.Errorf("the %s is malformed: %s", what, difference([]byte(text), []byte(encode(v)), ""))
	}
	return nil
}

// difference describes the first member below path in which got differs from want, the encoding of
// what could be decoded from it.
func difference(got, want []byte, path string) string {
	theirs, err := rawjson.Members(got)
	ours, notObject := rawjson.Members(want)
	if err != nil || notObject != nil {
		return fmt.Sprintf("%s must be spelled like %.80s", cmp.Or(strings.TrimSuffix(path, "."), "it"), want)
	}
	for i, m := range theirs {
		switch {
		case !slices.ContainsFunc(ours[min(i, len(ours)):], func(o rawjson.Member) bool { return o.Name == m.Name }):
			return fmt.Sprintf("the member %.64q is unknown, repeated, empty or invalid", path+m.Name)
		case m.Name != ours[i].Name:
			return fmt.Sprintf("%s must come before %s", path+ours[i].Name, path+m.Name)
		case !bytes.Equal(m.Value, ours[i].Value):
			return difference(m.Value, ours[i].Value, path+m.Name+".")
		}
	}
	if len(theirs) < len(ours) {
		return path + ours[len(theirs)].Name + " is missing"
	}
	return "it must have no white space, and no escapes in names"
}
