package node

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/duration"
)

// Kind is the type of a setting's value.
type Kind string

// The kinds of settings.
const (
	KindString   Kind = "string"
	KindBool     Kind = "bool"
	KindInt      Kind = "int"
	KindDuration Kind = "duration"
	KindBytes    Kind = "bytes"
	KindList     Kind = "list"
)

// Setting is one row of the table of settings. Its value is the field of Options that has the same name without dashes.
// The field of a setting that is on by default has the prefix No, and the opposite value.
type Setting struct {
	// Name is the name of the flag, without dashes. EnvName and Key derive the other two spellings from it.
	Name    string
	Default string // in the notation of flags; "" for none
	Doc     string
	// Group is the heading of the setting's section in the documentation.
	Group string
	// Reload says that a running node applies a new value on SIGHUP.
	Reload bool
	// Secret says that the value is never printed.
	Secret bool
	// Local says that the value describes one machine, so a new member doesn't inherit it.
	Local bool

	oneOf       string        // the allowed values, separated by ", "; "" allows all
	least, most time.Duration // the limits of a number or a duration; both 0 mean no limits
}

// table is the list of all settings.
var table = func() (all []Setting) {
	for _, section := range sections {
		for _, s := range section.settings {
			s.Group = section.heading
			all = append(all, s)
		}
	}
	return all
}()

// EnvName returns the environment variable of the named setting.
func EnvName(name string) string {
	return "AGENTOS_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Key returns the YAML key of the named setting.
func Key(name string) string { return strings.ReplaceAll(name, "-", "_") }

// Settings returns the table of settings, in the order of the documentation.
func Settings() []Setting { return slices.Clone(table) }

// Lookup finds a setting by the name of its flag.
func Lookup(name string) (Setting, bool) {
	i := slices.IndexFunc(table, func(s Setting) bool { return s.Name == name })
	if i < 0 {
		return Setting{}, false
	}
	return table[i], true
}

func (s Setting) onByDefault() bool { return s.Default == "true" }

// field returns the setting's field in o.
func (s Setting) field(o *Options) reflect.Value {
	name := strings.ReplaceAll(s.Name, "-", "")
	if s.onByDefault() {
		name = "no" + name
	}
	return reflect.ValueOf(o).Elem().FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, name) })
}

// Kind returns the type of the setting's value.
func (s Setting) Kind() Kind {
	switch s.field(new(Options)).Interface().(type) {
	case bool:
		return KindBool
	case int:
		return KindInt
	case time.Duration:
		return KindDuration
	case Bytes:
		return KindBytes
	case []string:
		return KindList
	}
	return KindString
}

// Set parses v and stores it in o.
func (s Setting) Set(o *Options, v string) error {
	if err := s.set(o, v); err != nil {
		return &FieldError{Setting: s.Name, Reason: err.Error()}
	}
	return nil
}

func (s Setting) set(o *Options, v string) error {
	var err error
	switch p := s.field(o).Addr().Interface().(type) {
	case *string:
		*p = v
	case *Mode:
		*p = Mode(v)
	case *bool:
		on, wrong := strconv.ParseBool(v)
		if wrong != nil {
			return fmt.Errorf("invalid value %q: must be true or false", v)
		}
		*p = on != s.onByDefault()
	case *int:
		if *p, err = strconv.Atoi(v); err != nil {
			err = fmt.Errorf("invalid value %q: must be an integer", v)
		}
	case *time.Duration:
		if *p, err = duration.Parse(v); err != nil {
			err = fmt.Errorf("invalid value %q: must be a duration such as 30s", v)
		}
	case *Bytes:
		*p, err = ParseBytes(v)
	case *[]string:
		*p = nil
		for part := range strings.SplitSeq(v, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*p = append(*p, part)
			}
		}
	}
	return err
}

// Value returns the setting's value in o, in the notation of flags.
func (s Setting) Value(o *Options) string {
	v := s.field(o).Interface()
	if list, ok := v.([]string); ok {
		return strings.Join(list, ",")
	}
	if set, ok := v.(bool); ok {
		return strconv.FormatBool(set != s.onByDefault())
	}
	return fmt.Sprint(v)
}

// plain returns the setting's value in o as YAML and JSON have it.
func (s Setting) plain(o *Options) any {
	switch s.Kind() {
	case KindBool:
		return s.Value(o) == "true"
	case KindInt, KindList:
		return s.field(o).Interface()
	}
	return s.Value(o)
}

func (s Setting) isZero(o *Options) bool { return s.Value(o) == s.Value(new(Options)) }

// validate returns an error if the setting's value in o is not allowed, whatever the other settings are.
func (s Setting) validate(o *Options) error {
	if s.oneOf != "" && !slices.Contains(strings.Split(s.oneOf, ", "), s.Value(o)) {
		return refuse(s.Name, "invalid value %q: must be one of %s", s.Value(o), s.oneOf)
	}
	if v := s.field(o); s.most > 0 && (v.Int() < int64(s.least) || v.Int() > int64(s.most)) {
		return refuse(s.Name, "invalid value %v: must be between %v and %v",
			v, reflect.ValueOf(s.least).Convert(v.Type()), reflect.ValueOf(s.most).Convert(v.Type()))
	}
	return nil
}

// Bytes is an amount of memory or disk space, written as a number with an optional KiB, MiB, GiB or TiB.
type Bytes int64

// String formats b in the largest unit that divides it.
func (b Bytes) String() string {
	for _, u := range byteUnits {
		if b != 0 && int64(b)%u.size == 0 {
			return strconv.FormatInt(int64(b)/u.size, 10) + u.name
		}
	}
	return strconv.FormatInt(int64(b), 10)
}

var byteUnits = []struct {
	name string
	size int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// ParseBytes parses the format that Bytes.String writes.
func ParseBytes(s string) (Bytes, error) {
	number, size := strings.TrimSpace(s), int64(1)
	for _, u := range byteUnits {
		if rest, ok := strings.CutSuffix(number, u.name); ok {
			number, size = strings.TrimSpace(rest), u.size
			break
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > (1<<62)/size {
		return 0, fmt.Errorf("invalid value %q: must be a size such as 512MiB", s)
	}
	return Bytes(n * size), nil
}
