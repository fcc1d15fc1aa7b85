package config

import (
	"errors"
	"net/url"
	"strings"
)

// publicURL returns the HTTPS address of an object in S3 or Google Cloud Storage. Ignition
// signs such requests with the instance's credentials, where it has any. corebox never does.
func publicURL(source string) (string, error) {
	if arn, ok := strings.CutPrefix(source, "arn:"); ok {
		object, inBucket := strings.CutPrefix(arn, "aws:s3:::")
		if !inBucket {
			return "", errors.New("not supported: access points, and partitions other than aws; use a presigned https URL")
		}
		source = "s3://" + object
	}
	u, err := url.Parse(source)
	if err != nil || u.Host == "" || len(u.Path) < 2 {
		return "", errors.New("expected the names of a bucket and of an object")
	}
	public := url.URL{Scheme: "https", Host: u.Host + ".s3.amazonaws.com", Path: u.Path, RawQuery: u.RawQuery}
	switch {
	case u.Scheme == "gs":
		public.Host, public.Path = "storage.googleapis.com", "/"+u.Host+u.Path
	case strings.Contains(u.Host, "."): // S3's certificate covers one label
		return "", errors.New("not supported: a bucket with a dot in its name; use the https URL of its region")
	}
	return public.String(), nil
}
