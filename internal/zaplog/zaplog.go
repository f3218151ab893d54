// Package zaplog builds the node's logger: JSON or console lines on one writer, a level that can be changed at run
// time, and a final check of every field so that no secret is logged.
//
// All other packages receive a *zap.Logger and never build one.
package zaplog

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Options configures a logger.
type Options struct {
	Level  string // debug, info, warn or error; "" means info
	Format string // json or console; "" means json
	Out    io.Writer
}

// Level is the level of a logger. It can be changed while the logger is in use.
type Level struct{ at zap.AtomicLevel }

// Set changes the level to name: debug, info, warn or error.
func (l Level) Set(name string) error {
	level, err := zapcore.ParseLevel(name)
	if err != nil {
		return fmt.Errorf("zaplog: unknown log level %q", name)
	}
	l.at.SetLevel(level)
	return nil
}

// New returns a logger and its level. Timestamps are in UTC with milliseconds.
func New(o Options) (*zap.Logger, Level, error) {
	level := Level{zap.NewAtomicLevel()}
	if o.Level != "" {
		if err := level.Set(o.Level); err != nil {
			return nil, Level{}, err
		}
	}
	config := zapcore.EncoderConfig{
		TimeKey: "time", LevelKey: "level", NameKey: "logger", MessageKey: "msg", StacktraceKey: "stack",
		EncodeTime:     zapcore.TimeEncoderOfLayout("2006-01-02T15:04:05.000Z07:00"),
		EncodeLevel:    zapcore.LowercaseLevelEncoder,
		EncodeDuration: zapcore.StringDurationEncoder,
		EncodeName:     zapcore.FullNameEncoder,
	}
	encoder := zapcore.NewJSONEncoder(config)
	switch o.Format {
	case "", "json":
	case "console":
		encoder = zapcore.NewConsoleEncoder(config)
	default:
		return nil, Level{}, fmt.Errorf("zaplog: unknown log format %q", o.Format)
	}
	out, buffered := o.Out.(*Buffer)
	sink := zapcore.WriteSyncer(out) // without a lock, which Sync would hold against all writers
	if !buffered {
		sink = zapcore.Lock(zapcore.AddSync(o.Out))
	}
	core := &redactor{zapcore.NewCore(encoder, sink, level.at)}
	return zap.New(core, zap.WithClock(utc{}), zap.ErrorOutput(sink)), level, nil
}

// Hidden replaces a secret in the log.
const Hidden = "[REDACTED]"

// key matches our API keys; bearer matches any bearer token in a header.
var (
	key    = regexp.MustCompile(`aos_[A-Za-z0-9_-]{8,}`)
	bearer = regexp.MustCompile(`(?i)bearer\s+\S+`)
)

// secretNames lists substrings of field names that indicate a secret value.
var secretNames = []string{"secret", "password", "authorization", "api_key", "apikey", "private_key", "join_token", "cookie"}

// redactor removes secrets from every entry before it is written. It is a safety net for the rule that secrets are never
// logged, not a permission to log them.
type redactor struct{ zapcore.Core }

// With implements zapcore.Core.
func (r *redactor) With(fields []zapcore.Field) zapcore.Core {
	return &redactor{r.Core.With(clean(fields))}
}

// Check implements zapcore.Core.
func (r *redactor) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if r.Enabled(e.Level) {
		return ce.AddCore(e, r)
	}
	return ce
}

// Write implements zapcore.Core.
func (r *redactor) Write(e zapcore.Entry, fields []zapcore.Field) error {
	e.Message, e.Stack = scrub(e.Message), scrub(e.Stack)
	return r.Core.Write(e, clean(fields))
}

// clean returns fields with secrets removed. It copies the slice only if necessary.
func clean(fields []zapcore.Field) []zapcore.Field {
	out, copied := fields, false
	for i, f := range fields {
		c, changed := cleaned(f)
		if !changed {
			continue
		}
		if !copied {
			out, copied = append([]zapcore.Field(nil), fields...), true
		}
		out[i] = c
	}
	return out
}

func cleaned(f zapcore.Field) (zapcore.Field, bool) {
	name := strings.ToLower(f.Key)
	for _, word := range secretNames {
		if strings.Contains(name, word) {
			return zap.String(f.Key, Hidden), true
		}
	}
	switch f.Type {
	case zapcore.StringType:
		if s := scrub(f.String); s != f.String {
			return zap.String(f.Key, s), true
		}
	case zapcore.ErrorType:
		err, ok := f.Interface.(error)
		if !ok || err == nil {
			return f, false
		}
		return zap.String(f.Key, scrub(err.Error())), true
	case zapcore.ByteStringType, zapcore.BinaryType:
		if b, ok := f.Interface.([]byte); ok {
			if s := scrub(string(b)); s != string(b) {
				return zap.String(f.Key, s), true
			}
		}
	case zapcore.StringerType:
		if s := fmt.Sprint(f.Interface); s != scrub(s) {
			return zap.String(f.Key, scrub(s)), true
		}
	case zapcore.ReflectType, zapcore.ArrayMarshalerType, zapcore.ObjectMarshalerType, zapcore.InlineMarshalerType:
		return cleanedWhole(f)
	}
	return f, false
}

// cleanedWhole checks a composite field in its serialized form. If that contains a secret, the whole field becomes a redacted
// string.
func cleanedWhole(f zapcore.Field) (zapcore.Field, bool) {
	m := zapcore.NewMapObjectEncoder()
	f.AddTo(m)
	raw, err := json.Marshal(m.Fields)
	if err != nil {
		raw = fmt.Append(nil, m.Fields)
	}
	s := string(raw)
	if scrubbed := scrub(s); scrubbed != s {
		return zap.String(f.Key, scrubbed), true
	}
	return f, false
}

func scrub(s string) string {
	if strings.Contains(s, "aos_") {
		s = key.ReplaceAllString(s, "aos_"+Hidden)
	}
	if len(s) >= 7 && bearer.MatchString(s) {
		s = bearer.ReplaceAllString(s, "Bearer "+Hidden)
	}
	return s
}

// utc is a logger clock in UTC.
type utc struct{}

// Now implements zapcore.Clock.
func (utc) Now() time.Time { return time.Now().UTC() }

// NewTicker implements zapcore.Clock.
func (utc) NewTicker(d time.Duration) *time.Ticker { return time.NewTicker(d) }
