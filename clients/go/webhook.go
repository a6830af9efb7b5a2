package xcron

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Verify verifies and parses an HTTP callback. It returns an error unless the callback is signed with one of the secrets and is
// at most five minutes old. Respond with 401 on an error. Pass the raw, unparsed request body.
func Verify(header http.Header, body []byte, secrets ...string) (Run, error) {
	sentAt := header.Get("webhook-timestamp")
	isSigned := false
	for _, secret := range secrets {
		key, err := decodeSecret(secret)
		if err != nil {
			return Run{}, err
		}
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", header.Get("webhook-id"), sentAt, body)
		expected := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
		for given := range strings.FieldsSeq(header.Get("webhook-signature")) {
			isSigned = isSigned || hmac.Equal([]byte(given), []byte(expected))
		}
	}
	if !isSigned {
		return Run{}, errors.New("the signature does not match this request and secret")
	}
	// The age is checked after the signature, because an unsigned timestamp proves nothing.
	seconds, err := strconv.ParseInt(sentAt, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
		return Run{}, errors.New("the callback was sent more than five minutes ago or in the future: check for clock skew")
	}
	return parseRun(header, body, "")
}

// decodeSecret decodes a base64 secret, with or without the prefix "whsec_".
func decodeSecret(secret string) ([]byte, error) {
	text := strings.TrimRight(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"), "=")
	key, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(text))
	if err != nil || len(key) == 0 {
		return nil, errors.New("the secret must be base64, with or without the prefix whsec_")
	}
	return key, nil
}
