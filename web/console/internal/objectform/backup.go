package objectform

import (
	"encoding/json"

	"github.com/nexixai/agentos/web/console/internal/form"
)

// BackupTarget returns the fields of a backup target, which is a directory or a bucket.
func BackupTarget(definition json.RawMessage) form.Fields {
	place := form.Fields{{
		Name: "directory", Label: "Directory", Required: true,
		Hint: "An absolute path on the leader’s machine, outside the node’s data directory.",
	}}
	if form.Get(definition, "s3") != nil {
		place = form.Fields{
			{Name: "s3.endpoint", Label: "Address of the S3 server", Placeholder: "https://", Required: true},
			{Name: "s3.bucket", Label: "Bucket", Required: true, Half: true},
			{Name: "s3.prefix", Label: "Prefix of the names", Placeholder: "for example, acme/", Half: true},
			{Name: "s3.access_key_id", Label: "Access key ID", Half: true},
			{
				Name: "s3.secret_access_key", Label: "Secret access key", Kind: form.Secret, Half: true,
				Hint: "Leave this field empty to keep a stored key.",
			},
			{Name: "s3.region", Label: "Region", Placeholder: "default: that of the server", Advanced: true},
		}
	}

	return append(place, form.Fields{
		{Name: "every_seconds", Label: "Interval (hours)", Kind: form.Number, Unit: 3600, Placeholder: "24", Half: true},
		{Name: "at", Label: "Time of day (UTC)", Placeholder: "for example, 02:30", Half: true},
		{Name: "keep_last", Label: "Number of backups to keep", Kind: form.Number, Null: true, Placeholder: "no limit", Half: true},
		{Name: "keep_days", Label: "Days to keep a backup", Hint: "0 for no limit.", Kind: form.Number, Zero: true, Half: true},
	}...)
}
