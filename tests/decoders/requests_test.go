package decoders_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/strictjson"
)

// requestRows returns the decoders of requests.
func requestRows(*testing.T) []row {
	return []row{{
		name:    "strictjson.Valid",
		inputs:  fill(`{"a":HOLE}`, 256<<10),
		decode:  func(_ *testing.T, data []byte) { strictjson.Valid(data) },
		perByte: 32,
	}}
}
