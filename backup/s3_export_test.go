package backup

import (
	"context"
	"io"
	"net"
)

// DialWith replaces the network, for the token service too.
func (o *Objects) DialWith(dial func(context.Context, string, string) (net.Conn, error)) {
	o.bucket.transport.DialContext, o.bucket.transport.Proxy = dial, nil
	if w, ok := o.bucket.keys.(*webIdentity); ok {
		w.transport.DialContext, w.transport.Proxy = dial, nil
	}
}

func (o *Objects) CheckPlace(ctx context.Context) error { return o.bucket.check(ctx) }

func (o *Objects) ListPlace(ctx context.Context) ([]string, error) { return o.bucket.list(ctx) }

func (o *Objects) Download(ctx context.Context) (io.ReadCloser, error) {
	return o.bucket.open(ctx, "a")
}

func (o *Objects) Upload(ctx context.Context, r io.Reader, size int64) error {
	return o.bucket.upload(ctx, "a", r, size)
}
