package config

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// An Object says which object store a Request is for, so that it can be repeated with the
// instance's credentials. The zero value is for a plain URL.
type Object struct {
	Scheme string // "s3" or "gs"
	Bucket string // in S3; "" for an access point
	Region string // of an access point
}

// objectURL returns the HTTPS address of an object in S3 or Google Cloud Storage.
func objectURL(source string) (string, Object, error) {
	if arn, ok := strings.CutPrefix(source, "arn:"); ok {
		object, inBucket := strings.CutPrefix(arn, "aws:s3:::")
		if !inBucket {
			return accessPointURL(arn)
		}
		source = "s3://" + object
	}
	u, err := url.Parse(source)
	if err != nil || u.Host == "" || len(u.Path) < 2 {
		return "", Object{}, errors.New("expected the names of a bucket and of an object")
	}
	switch {
	case u.Scheme == "gs":
		return httpsURL("storage.googleapis.com", "/"+u.Host+u.Path, u.RawQuery), Object{Scheme: "gs"}, nil
	case strings.Contains(u.Host, "."): // S3's certificate covers one label
		return "", Object{}, errors.New("not supported: a bucket with a dot in its name; use the https URL of its region")
	}
	return httpsURL(u.Host+".s3.amazonaws.com", u.Path, u.RawQuery), Object{Scheme: "s3", Bucket: u.Host}, nil
}

// accessPointURL reads aws:s3:REGION:ACCOUNT:accesspoint/NAME/object/KEY[?QUERY].
func accessPointURL(arn string) (string, Object, error) {
	arn, query, _ := strings.Cut(arn, "?")
	parts := regexp.MustCompile(`^aws:s3:([a-z0-9-]+):(\d{12}):accesspoint/([a-z0-9-]+)/object(/.+)$`).FindStringSubmatch(arn)
	if parts == nil {
		return "", Object{}, errors.New("expected arn:aws:s3:::BUCKET/KEY or arn:aws:s3:REGION:ACCOUNT:accesspoint/NAME/object/KEY; for anything else, use a presigned https URL")
	}
	region, account, name, key := parts[1], parts[2], parts[3], parts[4]
	host := name + "-" + account + ".s3-accesspoint." + region + ".amazonaws.com"
	return httpsURL(host, key, query), Object{Scheme: "s3", Region: region}, nil
}

// httpsURL also escapes a plus sign in the path, which S3 would read as a space.
func httpsURL(host, path, query string) string {
	u := url.URL{Scheme: "https", Host: host, Path: path, RawQuery: query}
	u.RawPath = strings.ReplaceAll(u.EscapedPath(), "+", "%2B")
	return u.String()
}
