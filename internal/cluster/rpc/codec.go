package rpc

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
)

// Codec is the encoding of a request or a response.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// None is the request of a method that takes no arguments.
type None struct{}

// Empty sends no body, and ignores the one it receives.
func Empty() Codec[None] {
	return Codec[None]{
		Encode: func(None) ([]byte, error) { return nil, nil },
		Decode: func([]byte) (None, error) { return None{}, nil },
	}
}

// Bytes passes a body on as it is.
func Bytes() Codec[[]byte] {
	same := func(body []byte) ([]byte, error) { return body, nil }
	return Codec[[]byte]{Encode: same, Decode: same}
}

// JSON encodes with encoding/json.
func JSON[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		Decode: func(body []byte) (v T, err error) {
			err = json.Unmarshal(body, &v)
			return v, err
		},
	}
}

// Gob encodes each value as a gob stream of its own.
func Gob[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) {
			var body bytes.Buffer
			err := gob.NewEncoder(&body).Encode(v)
			return body.Bytes(), err
		},
		Decode: func(body []byte) (v T, err error) {
			err = gob.NewDecoder(bytes.NewReader(body)).Decode(&v)
			return v, err
		},
	}
}

// JSONMethod returns a method with JSON in both directions.
func JSONMethod[Q, A any](topic string) Method[Q, A] {
	return Method[Q, A]{Topic: topic, Request: JSON[Q](), Response: JSON[A]()}
}

// BytesMethod returns a method whose callers and handler encode the bodies themselves.
func BytesMethod(topic string) Method[[]byte, []byte] {
	return Method[[]byte, []byte]{Topic: topic, Request: Bytes(), Response: Bytes()}
}
