package fulltext

import (
	"context"
	"encoding/binary"
	"math"
)

// A quantised vector has its step and its rounding error as two float32, and then one byte for each
// component, padded to whole words.
const (
	vectorHead = 8
	wordBytes  = 8
	zeroByte   = 128 // stands for the component 0

	documentSteps = 127
	// querySteps keeps the sums of probe.dot within 32 bits, for up to 8,192 dimensions.
	querySteps = 1023
	// floatError covers the rounding of a cosine that is summed in float32.
	floatError = 5e-4
)

// round returns v in whole multiples of step, of which the largest is steps, and the length of the
// difference between the two. It pads the result to whole words.
func round(v []float32, steps float64) (multiples []int64, step, distance float64) {
	for _, c := range v {
		step = max(step, math.Abs(float64(c))/steps)
	}

	multiples = make([]int64, (len(v)+wordBytes-1)/wordBytes*wordBytes)
	if step == 0 {
		return multiples, 0, 0
	}

	for i, c := range v {
		multiple := math.RoundToEven(float64(c) / step)
		multiples[i] = int64(multiple)
		rest := float64(c) - multiple*step
		distance += rest * rest
	}

	return multiples, step, math.Sqrt(distance)
}

func quantize(v []float32) []byte {
	multiples, step, distance := round(v, documentSteps)

	entry := make([]byte, 0, vectorHead+len(multiples))
	entry = binary.LittleEndian.AppendUint32(entry, math.Float32bits(float32(step)))
	entry = binary.LittleEndian.AppendUint32(entry, math.Float32bits(float32(distance)))
	for _, multiple := range multiples {
		entry = append(entry, byte(multiple+zeroByte))
	}

	return entry
}

// probe is a query's vector, prepared for multiplying it with quantised ones.
type probe struct {
	// pairs has, for each word, the components 0 to 3 in the upper halves and 4 to 7 in the lower.
	pairs          [][4]int64
	offset         int64 // what zeroByte adds to a dot product
	step, distance float64
}

func newProbe(v []float32) *probe {
	multiples, step, distance := round(v, querySteps)

	p := &probe{pairs: make([][4]int64, len(multiples)/wordBytes), step: step, distance: distance}
	for i, multiple := range multiples {
		p.offset += zeroByte * multiple
		if i%wordBytes < 4 {
			multiple <<= 32
		}
		p.pairs[i/wordBytes][i%4] += multiple
	}

	return p
}

// dot returns the dot product with a quantised vector's components. Each multiplication handles two of
// them: the upper half of (a + b·2³²) × (x·2³² + y) is a·x + b·y.
func (p *probe) dot(components []byte) int64 {
	const twoBytes = 0xff<<32 | 0xff

	var sum int64
	for i := range p.pairs {
		word := int64(binary.LittleEndian.Uint64(components[i*wordBytes : (i+1)*wordBytes]))
		pair := &p.pairs[i]
		sum += word&twoBytes*pair[0] + word>>8&twoBytes*pair[1] + word>>16&twoBytes*pair[2] + word>>24&twoBytes*pair[3]
	}

	return (sum+1<<31)>>32 - p.offset // the lower half may be negative
}

// estimate returns the cosine with a quantised vector, and how far that with its original can differ.
func (p *probe) estimate(entry []byte) (cosine, slack float64) {
	step := float64(math.Float32frombits(binary.LittleEndian.Uint32(entry)))
	distance := float64(math.Float32frombits(binary.LittleEndian.Uint32(entry[4:])))

	cosine = float64(p.dot(entry[vectorHead:])) * step * p.step
	slack = distance + p.distance*(1+distance) + floatError

	return cosine, slack
}

// estimates visits the estimated cosine of each document with a unit vector. The tags must select
// documents whose vectors are comparable with it.
func (s Search) estimates(ctx context.Context, vector []float32, visit func(segment, id int, cosine, slack float64)) error {
	query := newProbe(vector)

	return s.each(ctx, func(segment int, r *reader) error {
		passes, err := r.tagged(s.Tags)
		if err != nil {
			return err
		}

		return r.entries(rowVectors, passes, func(id int, entry []byte) {
			if len(entry) == vectorHead+len(query.pairs)*wordBytes {
				cosine, slack := query.estimate(entry)
				visit(segment, id, cosine, slack)
			}
		})
	})
}

// ByEstimate returns the documents whose quantised vectors are the nearest to a unit vector.
func (s Search) ByEstimate(ctx context.Context, vector []float32, limit int) ([]Hit, error) {
	list := newShortlist(limit)
	err := s.estimates(ctx, vector, func(segment, id int, cosine, _ float64) {
		list.add(candidate{segment, id, cosine, cosine})
	})
	if err != nil {
		return nil, err
	}

	return list.best(s.Segments)
}

// ByVector returns the documents with the highest cosine similarity to a unit vector. The quantised vectors
// only rule documents out; cosine gives the scores of the others, so the result is exact.
func (s Search) ByVector(
	ctx context.Context, vector []float32, limit int, cosine func(key string) (score float64, ok bool, err error),
) ([]Hit, error) {
	list := newShortlist(limit)
	err := s.estimates(ctx, vector, func(segment, id int, cosine, slack float64) {
		list.add(candidate{segment, id, cosine - slack, cosine + slack})
	})
	if err != nil {
		return nil, err
	}
	candidates, err := list.hits(s.Segments)
	if err != nil {
		return nil, err
	}

	top := Top{Limit: limit}
	for _, c := range candidates {
		if !top.Admits(c) {
			break
		}

		score, ok, err := cosine(c.Key)
		if err != nil {
			return nil, err
		}
		if ok {
			top.Add(Hit{Key: c.Key, Score: score})
		}
	}

	return top.Hits, nil
}
