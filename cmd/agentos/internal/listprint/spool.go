package listprint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// Spool keeps JSON values that have to be printed later. Beyond Held, they go to a temporary file.
type Spool struct {
	file *os.File // the older values; nil while there are few
	held []byte
}

// Add keeps further values.
func (s *Spool) Add(values []json.RawMessage) (err error) {
	for _, value := range values {
		s.held = append(append(s.held, value...), '\n')
	}
	if len(s.held) < Held {
		return nil
	}

	if s.file == nil {
		s.file, err = os.CreateTemp("", "agentos-list-")
		if err != nil {
			return fmt.Errorf("failed to buffer a long list: %w", err)
		}
		_ = os.Remove(s.file.Name()) // so that a killed command leaves nothing behind
	}

	_, err = s.file.Write(s.held)
	s.held = s.held[:0]
	return err
}

// Each passes the values to use, in order.
func (s *Spool) Each(use func(...json.RawMessage) error) error {
	var all io.Reader = bytes.NewReader(s.held)
	if s.file != nil {
		if _, err := s.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		all = io.MultiReader(s.file, all)
	}

	for values := json.NewDecoder(all); ; {
		var value json.RawMessage
		err := values.Decode(&value)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = use(value)
		}
		if err != nil {
			return err
		}
	}
}

// Close removes the file, if there is one.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name()) // some systems don't remove an open file
	}
}
