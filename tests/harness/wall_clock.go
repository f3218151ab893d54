package harness

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// wallEpoch is the constant that time.Now adds to the system's seconds: those from 1885 to 1970.
const wallEpoch = 2682288000

// WallClock gives the processes of one copy of a binary their own wall clock. Linux has no namespace
// for that clock, and another package time would recompile everything, so WallClock changes the
// constant in time.Now. The monotonic clock is unaffected, as it is when a real clock steps.
type WallClock struct {
	// Binary is the path of the copy.
	Binary string

	address, offset int64 // of the constant, in memory and in the file
}

// NewWallClock copies a binary. The copy's clock is right at first.
func NewWallClock(tb testing.TB, original string) *WallClock {
	tb.Helper()
	program, err := os.ReadFile(original)
	if err != nil {
		tb.Fatal(err)
	}

	c := &WallClock{Binary: filepath.Join(tb.TempDir(), "agentos")}
	if err := c.locate(program); err != nil {
		missing(tb, "a binary for linux/amd64", err)
	}

	// A process that forks meanwhile would inherit an open file, and keep the copy from being executed.
	if out := Command(tb, time.Minute, "", nil, "cp", original, c.Binary); out.Code != 0 {
		tb.Fatal(out.Stderr)
	}
	return c
}

// locate finds the constant.
func (c *WallClock) locate(program []byte) error {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return err
	}
	text := file.Section(".text")
	lines, err := file.Section(".gopclntab").Data()
	if err != nil {
		return err
	}
	symbols, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	if err != nil {
		return err
	}

	now := symbols.LookupFunc("time.Now")
	begin := now.Entry - text.Addr + text.Offset
	code := program[begin : begin+now.End-now.Entry]
	if bytes.Count(code, epochFor(0)) != 1 {
		return errors.New("time.Now must contain its epoch once")
	}

	within := int64(bytes.Index(code, epochFor(0)))
	c.address = int64(now.Entry) + within
	c.offset = int64(begin) + within
	return nil
}

func epochFor(ahead time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(wallEpoch+ahead/time.Second))
}

// Set puts the clock of future processes ahead, by at most 50 years in either direction. None may be running.
func (c *WallClock) Set(tb testing.TB, ahead time.Duration) {
	tb.Helper()
	patch := writeFile(tb, tb.TempDir(), "epoch", string(epochFor(ahead)))

	out := Command(tb, time.Minute, "", nil, "dd", "if="+patch, "of="+c.Binary, "bs=1", fmt.Sprint("seek=", c.offset), "conv=notrunc")
	if out.Code != 0 {
		tb.Fatal(out.Stderr)
	}
}

// Step is like Set, for one running process that this test has started.
func (c *WallClock) Step(tb testing.TB, pid int, ahead time.Duration) {
	tb.Helper()
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	if err == nil {
		_, err = memory.WriteAt(epochFor(ahead), c.address)
		err = errors.Join(err, memory.Close())
	}
	if err != nil {
		missing(tb, "the right to write to a child's memory", err)
	}
}
