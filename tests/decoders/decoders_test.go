// Package decoders_test bounds the memory that the decoders of outside bytes allocate. A limit on a
// text's length doesn't do that: "{}," has three bytes, and may become a struct of hundreds.
package decoders_test

import (
	"hash/crc32"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// A row is one decoder of outside bytes.
type row struct {
	name   string
	inputs []input
	// decode passes the bytes to the decoder, which may accept or refuse them.
	decode func(t *testing.T, data []byte)
	// perByte is how many bytes the decoder may allocate for each byte of an input.
	perByte int
}

// An input is a text that is built to make a decoder allocate.
type input struct {
	name string
	data []byte
}

// fixedAllowance is what a decoder may allocate whatever the length of its input.
const fixedAllowance = 1 << 20

// hole marks the place in a template that fill replaces with a value.
const hole = "HOLE"

// A shape is a kind of costly JSON value.
type shape struct {
	name string
	// build returns a value of about size bytes.
	build func(size int) string
}

// shapes returns the costly values for a template. The short form has two for each: empty objects, which
// cost the most in a list of structs, and one that the template's text chooses among the others.
func shapes(template string) []shape {
	listOf := func(item string) func(int) string {
		return func(size int) string { return list(item, size) }
	}
	all := []shape{
		{"empty objects", listOf(`{}`)},
		{"empty lists", listOf(`[]`)},
		{"short strings", listOf(`"a"`)},
		{"zeros", listOf(`0`)},
		{"short names", func(size int) string { return object(`{}`, size) }},
		{"nested lists", listOf(nested(`[`, `]`, 50))},
		{"nested objects", listOf(nested(`{"a":`, `}`, 50))},
		{"deep nesting", func(size int) string { return nested(`[`, `]`, size/2) }},
	}

	others := all[1:]
	chosen := crc32.ChecksumIEEE([]byte(template)) % uint32(len(others))
	return form.Pick([]shape{all[0], others[chosen]}, all)
}

// fill returns the JSON template with its hole replaced by each of its shapes, and by a list of each
// of the further items. The values have about size bytes.
func fill(template string, size int, items ...string) []input {
	var inputs []input
	add := func(name, value string) {
		inputs = append(inputs, input{name, []byte(strings.Replace(template, hole, value, 1))})
	}

	for _, s := range shapes(template) {
		add(s.name, s.build(size))
	}
	for _, item := range items {
		add(item, list(item, size))
	}
	return inputs
}

// list returns a JSON array of about size bytes that repeats item.
func list(item string, size int) string {
	return "[" + strings.Repeat(item+",", size/(len(item)+1)) + item + "]"
}

// object returns a JSON object of about size bytes whose fields have short names and the same value.
func object(value string, size int) string {
	var text strings.Builder
	for i := int64(0); text.Len() < size; i++ {
		text.WriteString(`,"` + strconv.FormatInt(i, 36) + `":` + value)
	}
	return "{" + text.String()[1:] + "}"
}

// nested returns a zero inside depth pairs of brackets.
func nested(opening, closing string, depth int) string {
	return strings.Repeat(opening, depth) + "0" + strings.Repeat(closing, depth)
}

// allocated returns the bytes that the whole process allocates while work runs.
func allocated(work func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// TestDecoders: without these bounds, a text below every size limit could exhaust a node's memory.
// The test counts the allocations of the whole process, so nothing in this package is parallel.
func TestDecoders(t *testing.T) {
	form.RequireReliablePools(t)
	subjects := map[string]func(*testing.T) []row{
		"requests": requestRows, "peers": peerRows, "answers": answerRows, "uploads": uploadRows,
		"largest uploads": largestUploadRows, "triggers": triggerRows, "backups": backupRows,
	}
	for name, rows := range subjects {
		t.Run(name, func(t *testing.T) { // its nodes stop before the next subject is measured
			for _, r := range rows(t) {
				t.Run(r.name, r.check)
			}
		})
	}
}

func (r row) check(t *testing.T) {
	if len(r.inputs) == 0 {
		t.Fatal("the row has no inputs")
	}

	r.decode(t, r.inputs[0].data) // fills the caches of types, which are built once
	for _, in := range r.inputs {
		got := allocated(func() { r.decode(t, in.data) })
		ratio := float64(got) / float64(len(in.data))
		t.Logf("%s: %.1f bytes for each of %d", in.name, ratio, len(in.data))
		if got > fixedAllowance+r.perByte*len(in.data) {
			t.Errorf("%s: allocated %d bytes, or %.1f for each byte of input; want at most %d", in.name, got, ratio, r.perByte)
		}
	}
}
