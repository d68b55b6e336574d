// Package chart renders tools/deploy/chart, so that the chart and the operator make the same objects.
// It offers the part of Helm's template language that this chart uses.
package chart

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
	kyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// Chart may be rendered by several goroutines at once.
type Chart struct {
	templates *template.Template
	defaults  []byte // JSON
}

// Lookup is Helm's function of that name. It returns an empty map for a missing object.
type Lookup func(apiVersion, kind, namespace, name string) (map[string]any, error)

// refusal is the text of a template's `fail`.
type refusal string

func (r refusal) Error() string { return string(r) }

// Load reads the chart in a directory.
func Load(directory string) (*Chart, error) {
	text, err := os.ReadFile(filepath.Join(directory, "values.yaml"))
	if err != nil {
		return nil, err
	}
	defaults, err := yaml.YAMLToJSON(text)
	if err != nil {
		return nil, err
	}
	t := template.New("").Option("missingkey=zero").Funcs(sprig.TxtFuncMap()).Funcs(helmFunctions(nil, nil))
	t, err = t.ParseGlob(filepath.Join(directory, "templates", "*"))
	return &Chart{t, defaults}, err
}

// Render returns a release's objects, without hooks. The values are merged into the chart's own.
func (c *Chart) Render(namespace, name string, values map[string]any, lookup Lookup) ([]*unstructured.Unstructured, error) {
	merged, err := c.merge(values)
	if err != nil {
		return nil, err
	}
	t := template.Must(c.templates.Clone())
	t.Option("missingkey=zero").Funcs(helmFunctions(t, lookup))
	scope := map[string]any{"Values": merged, "Release": map[string]any{"Name": name, "Namespace": namespace}}
	files := slices.DeleteFunc(t.Templates(), func(f *template.Template) bool { return filepath.Ext(f.Name()) != ".yaml" })
	slices.SortFunc(files, func(a, b *template.Template) int { return strings.Compare(a.Name(), b.Name()) })
	var text bytes.Buffer
	for _, file := range files {
		err := file.Execute(&text, scope)
		if refused, ok := errors.AsType[refusal](err); ok {
			return nil, refused
		} else if err != nil {
			return nil, err
		}
		text.WriteString("\n---\n")
	}
	return Decode(&text)
}

// Decode reads YAML documents. It leaves out empty ones and Helm's hooks.
func Decode(text io.Reader) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	for decoder := kyaml.NewYAMLToJSONDecoder(text); ; {
		var object *unstructured.Unstructured
		if err := decoder.Decode(&object); err == io.EOF {
			return objects, nil
		} else if err != nil {
			return nil, err
		}
		if object != nil && object.GetAnnotations()["helm.sh/hook"] == "" {
			objects = append(objects, object)
		}
	}
}

func (c *Chart) merge(values map[string]any) (merged map[string]any, err error) {
	text, err := json.Marshal(values)
	if err == nil {
		text, err = jsonpatch.MergePatch(c.defaults, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &merged)
	}
	return merged, err
}

func helmFunctions(t *template.Template, lookup Lookup) template.FuncMap {
	return template.FuncMap{
		"lookup": lookup,
		"fail":   func(text string) (string, error) { return "", refusal(text) },
		"include": func(name string, scope any) (string, error) {
			var text strings.Builder
			err := t.ExecuteTemplate(&text, name, scope)
			return text.String(), err
		},
		"toYaml": func(value any) (string, error) {
			text, err := yaml.Marshal(value)
			return strings.TrimSuffix(string(text), "\n"), err
		},
		"fromYaml": func(text string) (value map[string]any, err error) {
			err = yaml.Unmarshal([]byte(text), &value)
			return value, err
		},
	}
}
