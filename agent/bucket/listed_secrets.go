package bucket

import (
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the secret of the bucket's access key, if one is stored.
func Secrets(r storage.Reader, exposes secret.Exposure) ([]secret.Listed, error) {
	v, err := readSettings(r)
	if err != nil || v == nil || v.S3.Sealed == nil {
		return nil, err
	}

	listed := secret.Listed{
		Kind: "file_bucket", ID: v.S3.Bucket, Exposed: exposes(v.S3.Sealed, v.S3.SealedToken),
		Replace: "agentos cluster file-bucket put --s3-access-key ID --s3-secret-file FILE",
	}
	return []secret.Listed{listed}, nil
}
