package fulltext

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"unicode"
)

// layout must change whenever the rows, the analysis or the contents of documents do. Files of another
// layout are then built again.
const layout = "1, Unicode " + unicode.Version

// The first byte of a row's key says what the row holds.
const (
	rowDocument = 'd' // by a document's key: its id and its version
	rowHeader   = 'h'
	rowKey      = 'k' // by a document's id: its key
	rowSketches = 's' // by number: a chunk of the column
	rowTerm     = 't' // by term: its postings
	rowVectors  = 'v' // by number: a chunk of the column
)

// errMalformed is the error for a file whose checksums are right, but whose rows aren't.
var errMalformed = errors.New("the file has another layout, or is not the segment that it was")

func documentRow(dst []byte, key string) []byte { return append(append(dst, rowDocument), key...) }

func numberedRow(dst []byte, kind byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, kind), n)
}

func encodeDocument(id int, version uint64) []byte {
	value := binary.BigEndian.AppendUint32(make([]byte, 0, 12), uint32(id))
	return binary.BigEndian.AppendUint64(value, version)
}

func decodeDocument(value []byte) (id int, version uint64, ok bool) {
	if len(value) != 12 {
		return 0, 0, false
	}

	return int(binary.BigEndian.Uint32(value)), binary.BigEndian.Uint64(value[4:]), true
}

// header is the part of a segment that is kept in memory.
type header struct {
	Layout string `json:"layout"`
	Label  string `json:"label"`
	Weight int    `json:"weight"`
	// Lengths has the number of tokens of each document, in four bytes.
	Lengths []byte `json:"lengths"`
}

func encodeHeader(label string, weight int, lengths []int32) []byte {
	h := header{Layout: layout, Label: label, Weight: weight}
	h.Lengths, _ = binary.Append(nil, binary.LittleEndian, lengths) // neither can fail for these types
	raw, _ := json.Marshal(h)

	return raw
}

func decodeHeader(raw []byte) (h header, lengths []int32, err error) {
	if json.Unmarshal(raw, &h) != nil || h.Layout != layout {
		return h, nil, errMalformed
	}

	lengths = make([]int32, len(h.Lengths)/4)
	_, err = binary.Decode(h.Lengths, binary.LittleEndian, lengths)

	return h, lengths, err
}
