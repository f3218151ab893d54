package main

import (
	"errors"
	"strconv"
)

// optionalInt is an integer flag for which 0 differs from not being set.
type optionalInt struct{ value *int }

// String implements pflag.Value.
func (o *optionalInt) String() string {
	if o.value == nil {
		return ""
	}
	return strconv.Itoa(*o.value)
}

// Set implements pflag.Value.
func (o *optionalInt) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil {
		return errors.New("it is not a whole number")
	}
	o.value = &n
	return nil
}

// Type implements pflag.Value.
func (*optionalInt) Type() string { return "int" }
