package llamacpp_test

import (
	"encoding/binary"
	"fmt"
)

// gguf builds a model file in the GGUF format, version 3, with tensors of 32-bit floats.
type gguf struct {
	keys, tensors        uint64
	metadata, info, data []byte
}

// The types of metadata values.
const (
	typeUint32  uint32 = 4
	typeInt32   uint32 = 5
	typeFloat32 uint32 = 6
	typeBool    uint32 = 7
	typeString  uint32 = 8
	typeArray   uint32 = 9
)

// alignment is that of tensor data, in bytes.
const alignment = 32

// appendValues appends values in little-endian order. A string is preceded by its length.
func appendValues(b []byte, values ...any) []byte {
	for _, v := range values {
		if s, ok := v.(string); ok {
			b = append(binary.LittleEndian.AppendUint64(b, uint64(len(s))), s...)
			continue
		}
		var err error
		if b, err = binary.Append(b, binary.LittleEndian, v); err != nil {
			panic(fmt.Sprintf("encode %T: %v", v, err))
		}
	}
	return b
}

func align(b []byte) []byte {
	return append(b, make([]byte, (alignment-len(b)%alignment)%alignment)...)
}

// set adds a metadata value.
func (g *gguf) set(key string, valueType uint32, value any) {
	g.keys++
	g.metadata = appendValues(g.metadata, key, valueType, value)
}

// setArray adds a metadata value that is an array.
func setArray[T any](g *gguf, key string, itemType uint32, items []T) {
	g.keys++
	g.metadata = appendValues(g.metadata, key, typeArray, itemType, uint64(len(items)))
	for _, item := range items {
		g.metadata = appendValues(g.metadata, item)
	}
}

// tensor adds a matrix, or a vector if there is only one row.
func (g *gguf) tensor(name string, rows ...row) {
	const float32Tensor uint32 = 0
	shape := []uint64{width}
	if len(rows) > 1 {
		shape = append(shape, uint64(len(rows)))
	}
	g.tensors++
	g.info = appendValues(g.info, name, uint32(len(shape)), shape, float32Tensor, uint64(len(g.data)))
	g.data = align(appendValues(g.data, rows))
}

// bytes returns the content of the file.
func (g *gguf) bytes() []byte {
	header := appendValues([]byte("GGUF"), uint32(3), g.tensors, g.keys, g.metadata, g.info)
	return append(align(header), g.data...)
}
