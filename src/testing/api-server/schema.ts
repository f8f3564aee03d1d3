import schemas from './schemas.json' with { type: 'json' };

/** The schema of a value from the OpenAPI of kube-apiserver, without descriptions. */
export interface Schema {
  readonly type?: string;
  readonly format?: string;
  /** The name of a referenced schema, like `$ref` in OpenAPI. */
  readonly ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly additionalProperties?: Schema;
  readonly required?: readonly string[];
  readonly default?: unknown;
  /** Number of the field in protobuf. */
  readonly number?: number;
  /** The protobuf field number of the enclosing struct, if Go embeds one struct in another. */
  readonly embeddedIn?: number;
  readonly 'list-type'?: string;
  readonly 'list-map-keys'?: readonly string[];
  readonly 'map-type'?: string;
  readonly 'patch-merge-key'?: string;
  readonly 'patch-strategy'?: string;
}

const SCHEMAS: Readonly<Record<string, Schema>> = schemas;

/** Follows a reference to another schema. */
export function resolved(schema: Schema): Schema {
  return schema.ref === undefined ? schema : (SCHEMAS[schema.ref] ?? {});
}

/** The schema of a field of a struct, or of a value in a map. */
export function fieldSchema(schema: Schema, name: string): Schema {
  const { properties, additionalProperties } = resolved(schema);
  return properties?.[name] ?? additionalProperties ?? {};
}

/** The last part of a schema's name, which is the name of the Go struct. */
export function structName(definition: string): string {
  return definition.slice(definition.lastIndexOf('.') + 1);
}

export const META = 'io.k8s.apimachinery.pkg.apis.meta.v1';
export const MICRO_TIME = `${META}.MicroTime`;
export const TIME = `${META}.Time`;
export const INT_OR_STRING = 'io.k8s.apimachinery.pkg.util.intstr.IntOrString';
export const QUANTITY = 'io.k8s.apimachinery.pkg.api.resource.Quantity';
