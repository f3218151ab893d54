package models

import (
	"encoding/base64"
	"encoding/binary"
	"math"
)

// EncodeVector returns v as floats, or as base64 of little-endian float32, whichever OpenAI's clients
// request.
func EncodeVector(v []float32, format string) any {
	if format != "base64" {
		return v
	}
	b := make([]byte, 0, 4*len(v))
	for _, f := range v {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(f))
	}
	return base64.StdEncoding.EncodeToString(b)
}
