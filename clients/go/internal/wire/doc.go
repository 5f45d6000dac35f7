// Package wire has the messages that the client sends and receives.
//
// To generate them, you need protoc, and protoc-gen-go in the version of protobuf that go.mod names.
package wire

//go:generate protoc -I ../../../java/src/main/proto --go_out=. --go_opt=paths=source_relative lockstep_client_wire.proto
