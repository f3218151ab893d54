package backup

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nexixai/agentos/internal/textfile"
)

// The values of S3.Credentials. Neither is a default, and no metadata service is ever asked.
const (
	// FromEnvironment takes the keys in the file that AWS_SHARED_CREDENTIALS_FILE names, or else those
	// in AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
	FromEnvironment = "environment"
	// FromWebIdentity exchanges the token in AWS_WEB_IDENTITY_TOKEN_FILE for keys of AWS_ROLE_ARN, at
	// AWS_ENDPOINT_URL_STS. That address comes from the environment too, so that nobody can direct the
	// token elsewhere through the API.
	FromWebIdentity = "web_identity"
)

// credentials returns the keys for a bucket. s holds its secrets in plain form.
func (s *S3) credentials(client *http.Client) (*credentials.Credentials, error) {
	switch s.Credentials {
	case FromEnvironment:
		if file := os.Getenv("AWS_SHARED_CREDENTIALS_FILE"); file != "" {
			return credentials.NewFileAWSCredentials(file, ""), nil
		}
		if err := requireEnv("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"); err != nil {
			return nil, err
		}
		return credentials.NewEnvAWS(), nil
	case FromWebIdentity:
		if err := requireEnv("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ENDPOINT_URL_STS"); err != nil {
			return nil, err
		}
		return credentials.New(&credentials.STSWebIdentity{
			Client: client, STSEndpoint: os.Getenv("AWS_ENDPOINT_URL_STS"), RoleARN: os.Getenv("AWS_ROLE_ARN"),
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				token, err := textfile.ReadKey(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"))
				return &credentials.WebIdentityToken{Token: token}, err
			},
		}), nil
	}
	if s.SecretKey == nil {
		return nil, errors.New("the secret of the access key is missing")
	}
	return credentials.NewStaticV4(s.AccessKeyID, *s.SecretKey, *cmp.Or(s.SessionToken, new(string))), nil
}

func requireEnv(names ...string) error {
	for _, name := range names {
		if os.Getenv(name) == "" {
			return fmt.Errorf("the credentials come from the environment, which lacks %s", name)
		}
	}
	return nil
}
