package main

import (
	"errors"
	"time"
)

// secondsFlag is a duration that is sent in whole seconds. It refuses what would be rounded to 0,
// which the API takes for its default.
type secondsFlag time.Duration

// newSecondsFlag sets d to its default value, and returns it as a flag.
func newSecondsFlag(d *time.Duration, value time.Duration) *secondsFlag {
	*d = value
	return (*secondsFlag)(d)
}

func (f *secondsFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		return err
	}
	if d != 0 && d.Abs() < time.Second {
		return errors.New("it must be at least 1s")
	}
	*f = secondsFlag(d)
	return nil
}

func (f *secondsFlag) String() string { return time.Duration(*f).String() }

func (*secondsFlag) Type() string { return "duration" }
