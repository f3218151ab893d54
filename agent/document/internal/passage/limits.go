package passage

import "fmt"

// These limits apply to one file.
const (
	MaxText     = 16 << 20  // bytes of a text file
	maxOutput   = 64 << 20  // bytes of extracted text
	MaxMarkup   = 128 << 20 // bytes of decompressed XML, or of pdftotext's output
	maxElements = 2_000_000
	MaxDepth    = 512 // of nested elements; also the limit of package html
)

// Spend counts elements and bytes of text against the limits, and reports whether to go on.
func (s *Splitter) Spend(elements, size int) bool {
	s.elements, s.size = s.elements+elements, s.size+size
	if s.err == nil && (s.elements > s.maxElements || s.size > s.maxOutput) {
		s.err = fmt.Errorf("the document must have at most %d elements and %d MiB of text", s.maxElements, s.maxOutput>>20)
	}
	return !s.Stopped()
}

// Stopped reports whether the conversion has failed, exceeded a limit or been canceled.
func (s *Splitter) Stopped() bool {
	select {
	case <-s.done:
		return true
	default:
		return s.err != nil
	}
}

// Expect fails the conversion early if an estimated number of elements alone exceeds the limit.
func (s *Splitter) Expect(elements int) {
	if elements > s.maxElements {
		s.Spend(elements, 0)
	}
}

// Fail ends the conversion with an error, whatever its reader returns.
func (s *Splitter) Fail(err error) { s.err = err }

// Err returns the error of an exceeded limit, or nil.
func (s *Splitter) Err() error { return s.err }
