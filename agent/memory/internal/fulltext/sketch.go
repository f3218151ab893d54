package fulltext

import (
	"context"
	"encoding/binary"
	"math"
	"math/bits"
)

// sketch has the signs of a vector's larger components, for a quick estimate of similarity.
type sketch struct{ large, negative [4]uint64 }

const sketchBytes = 64

// newSketch returns the sketch of the first 256 components of a unit vector.
func newSketch(v []float32) (s sketch) {
	for i, c := range v[:min(len(v), 256)] {
		if 4*c*c*float32(len(v)) >= 1 { // at least half the root mean square
			s.large[i/64] |= 1 << (i % 64)
			s.negative[i/64] |= uint64(math.Float32bits(c)>>31) << (i % 64)
		}
	}
	return s
}

func (s sketch) encode() []byte {
	entry := make([]byte, 0, sketchBytes)
	for i := range s.large {
		entry = binary.LittleEndian.AppendUint64(entry, s.large[i])
		entry = binary.LittleEndian.AppendUint64(entry, s.negative[i])
	}

	return entry
}

// similarity is proportional to the cosine of s and an encoded sketch, for a given s.
func (s *sketch) similarity(other *[sketchBytes]byte) float64 {
	dot, size := 0, 1
	for i := range s.large {
		large := binary.LittleEndian.Uint64(other[16*i:])
		negative := binary.LittleEndian.Uint64(other[16*i+8:])

		both := s.large[i] & large
		dot += bits.OnesCount64(both) - 2*bits.OnesCount64(both&(s.negative[i]^negative))
		size += bits.OnesCount64(large)
	}

	return float64(dot) / math.Sqrt(float64(size))
}

// BySketch returns the documents whose vectors are roughly the nearest to a unit vector.
func (s Search) BySketch(ctx context.Context, vector []float32, limit int) ([]Hit, error) {
	query := newSketch(vector)
	if query == (sketch{}) {
		return nil, nil
	}

	list := newShortlist(limit)
	err := s.each(ctx, func(segment int, r *reader) error {
		passes, err := r.tagged(s.Tags)
		if err != nil {
			return err
		}

		return r.entries(rowSketches, passes, func(id int, entry []byte) {
			if len(entry) == sketchBytes {
				score := query.similarity((*[sketchBytes]byte)(entry))
				list.add(candidate{segment, id, score, score})
			}
		})
	})
	if err != nil {
		return nil, err
	}

	return list.best(s.Segments)
}
