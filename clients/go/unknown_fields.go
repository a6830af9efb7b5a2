package xcron

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"time"
)

// This file preserves the fields of a newer node between a read and a write. NewTask and Task have no JSON methods for it,
// because every struct that embeds them would inherit the methods, and lose its own fields.

// statusFields are the read-only fields that Task omits and that a node rejects in a write. The list is final: a node accepts
// and ignores every read-only field that is added later.
var statusFields = map[string]bool{
	"job_state": true, "health": true, "health_since": true, "health_cause": true,
	"backfills": true, "queued": true, "over": true, "dropped_runs": true,
}

type jsonObject = map[string]json.RawMessage

// taskResponse decodes a Task with its unknown fields.
type taskResponse Task

func (response *taskResponse) UnmarshalJSON(text []byte) error {
	task := (*Task)(response)
	if err := decodeJSON(text, task); err != nil {
		return err
	}
	// The default is the zero value, so that any Timeout that the caller sets is explicit.
	if task.TimeoutKind == "automatic" && task.Timeout == "30s" {
		task.Timeout, task.TimeoutKind = "", ""
	}
	task.UnknownFields = nil
	for path, value := range findUnknownFields(text, reflect.TypeOf(*task)) {
		// During a rolling upgrade, a node that does not know a field rejects it, even if it is null.
		isUnset := !strings.Contains(path, ".") && bytes.Equal(value, []byte("null"))
		if statusFields[path] || isUnset {
			continue
		}
		if task.UnknownFields == nil {
			task.UnknownFields = jsonObject{}
		}
		task.UnknownFields[path] = value
	}
	return nil
}

// findUnknownFields returns, by their paths, the members of a JSON object that the struct has no field for.
func findUnknownFields(text []byte, structType reflect.Type) jsonObject {
	var unknown jsonObject
	if json.Unmarshal(text, &unknown) != nil || unknown == nil {
		return nil
	}
	for _, field := range reflect.VisibleFields(structType) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		value := unknown[name]
		delete(unknown, name)
		fieldType := field.Type
		if fieldType.Kind() == reflect.Pointer {
			fieldType = fieldType.Elem()
		}
		// The status of a task, such as its last run, is never sent back.
		isStatus := structType == reflect.TypeFor[Task]() && len(field.Index) == 1
		if isStatus || fieldType.Kind() != reflect.Struct || fieldType == reflect.TypeFor[time.Time]() {
			continue
		}
		for path, member := range findUnknownFields(value, fieldType) {
			unknown[name+"."+path] = member
		}
	}
	return unknown
}

// taskRequest encodes a NewTask with its unknown fields.
type taskRequest NewTask

func (task taskRequest) MarshalJSON() ([]byte, error) {
	text, err := encodeJSON(NewTask(task))
	if err != nil || len(task.UnknownFields) == 0 {
		return text, err
	}
	return addFields(text, task.UnknownFields)
}

// addFields adds fields, by their paths, to a JSON object. It replaces no member, and restores no object that has been removed.
func addFields(text []byte, fields jsonObject) ([]byte, error) {
	var object jsonObject
	if err := json.Unmarshal(text, &object); err != nil || object == nil {
		return text, err
	}
	nested := map[string]jsonObject{}
	for path, value := range fields {
		name, rest, isNested := strings.Cut(path, ".")
		_, exists := object[name]
		if !isNested && !exists {
			object[name] = value
		} else if isNested && exists {
			if nested[name] == nil {
				nested[name] = jsonObject{}
			}
			nested[name][rest] = value
		}
	}
	for name, members := range nested {
		extended, err := addFields(object[name], members)
		if err != nil {
			return nil, err
		}
		object[name] = extended
	}
	return encodeJSON(object)
}
