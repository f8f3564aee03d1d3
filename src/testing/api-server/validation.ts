import {
  isSameJson,
  listAt,
  objectAt,
  textAt,
  type KubeObject,
  type ObjectMeta,
} from './object.ts';
import type { Resource } from './resources.ts';
import { forbiddenValue, invalidValue, required, tooLong, type Cause } from './api-status.ts';

const MAX_ANNOTATION_BYTES = 262_144;

/** Converts the validation messages for one field to `Status` causes. */
function causesOf(field: string, value: unknown, problems: readonly string[]): Cause[] {
  return problems.map((why) => invalidValue(field, value, why));
}

/** Checks an object before it is stored. */
export function validate(object: KubeObject, resource: Resource): Cause[] {
  return [...validateMetadata(object.metadata, resource), ...validateContent(object, resource)];
}

/** Checks the rules that apply only to updates, such as immutable fields. Call {@link validate} too. */
export function validateUpdate({ metadata }: KubeObject, previous: KubeObject): Cause[] {
  const old = previous.metadata;
  const causes: Cause[] = [];
  if (old.deletionTimestamp !== undefined) {
    const added = (metadata.finalizers ?? []).filter((name) => !old.finalizers?.includes(name));
    if (added.length > 0) {
      const names = added.map((name) => JSON.stringify(name)).join(', ');
      const why = `no new finalizers can be added if the object is being deleted, found new finalizers []string{${names}}`;
      causes.push(forbiddenValue('metadata.finalizers', why));
    }
  }
  for (const field of ['uid', 'deletionTimestamp', 'deletionGracePeriodSeconds'] as const) {
    if (isSameJson(metadata[field], old[field])) continue;
    causes.push(invalidValue(`metadata.${field}`, metadata[field], 'field is immutable'));
  }
  return causes;
}

function validateMetadata(metadata: ObjectMeta, { storage }: Resource): Cause[] {
  const { generateName = '', name = '', finalizers = [] } = metadata;
  const causes: Cause[] = [];
  if (generateName !== '' && storage !== 'events') {
    const problems = objectNameProblems(generateName.replace(/-$/, 'a'), storage);
    causes.push(...causesOf('metadata.generateName', generateName, problems));
  }
  causes.push(
    ...(name === ''
      ? [required('metadata.name', 'name or generateName is required')]
      : causesOf('metadata.name', name, objectNameProblems(name, storage))),
    ...Object.entries(metadata.labels ?? {}).flatMap(([key, value]) => [
      ...causesOf('metadata.labels', key, qualifiedNameProblems(key)),
      ...causesOf('metadata.labels', value, labelValueProblems(value)),
    ]),
    ...validateAnnotations(Object.entries(metadata.annotations ?? {})),
    ...validateOwners(metadata),
    ...finalizers.flatMap((finalizer) =>
      causesOf('metadata.finalizers', finalizer, qualifiedNameProblems(finalizer)),
    ),
  );
  return causes;
}

function validateAnnotations(annotations: readonly (readonly [string, string])[]): Cause[] {
  const field = 'metadata.annotations';
  const causes = annotations.flatMap(([key]) =>
    causesOf(field, key, qualifiedNameProblems(key.toLowerCase())),
  );
  const bytes = annotations.flat().reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  if (bytes > MAX_ANNOTATION_BYTES) causes.push(tooLong(field, MAX_ANNOTATION_BYTES));
  return causes;
}

function validateOwners({ ownerReferences = [] }: ObjectMeta): Cause[] {
  const field = 'metadata.ownerReferences';
  const causes = ownerReferences.flatMap((owner, index) =>
    (['apiVersion', 'kind', 'name', 'uid'] as const)
      .filter((key) => !owner[key])
      .map((key) => required(`${field}[${index}].${key}`, 'must not be empty')),
  );
  const [first, second] = ownerReferences.filter((owner) => owner.controller);
  if (first && second) {
    const names = [first, second]
      .map((owner) => `${textAt(owner, 'kind')}/${textAt(owner, 'name')}`)
      .join(' and ');
    const why = `Only one reference can have Controller set to true. Found "true" in references for ${names}`;
    const shown = ownerReferences.map(({ apiVersion, kind, name, uid, controller, ...rest }) => {
      return { apiVersion, kind, name, uid, controller, ...rest };
    });
    causes.push(invalidValue(field, shown, why));
  }
  return causes;
}

function validateContent(object: KubeObject, resource: Resource): Cause[] {
  switch (resource.storage) {
    case 'leases':
      return validateLease(object);
    case 'pods':
      return validatePod(object);
    case 'configmaps':
      return ['data', 'binaryData'].flatMap((part) =>
        Object.keys(objectAt(object, part)).flatMap((key) =>
          causesOf(`${part}[${key}]`, key, configKeyProblems(key)),
        ),
      );
    case 'services':
      return validateService(object);
    case 'events':
      return resource.group === '' ? validateCoreEvent(object) : validateEvent(object);
    default:
      return [];
  }
}

function validateLease(lease: KubeObject): Cause[] {
  const { leaseDurationSeconds: seconds, leaseTransitions: count } = objectAt(lease, 'spec');
  const causes: Cause[] = [];
  if (typeof seconds === 'number' && seconds <= 0) {
    causes.push(invalidValue('spec.leaseDurationSeconds', seconds, 'must be greater than 0'));
  }
  if (typeof count === 'number' && count < 0) {
    const why = 'must be greater than or equal to 0';
    causes.push(invalidValue('spec.leaseTransitions', count, why));
  }
  return causes;
}

function validatePod(pod: KubeObject): Cause[] {
  const containers = listAt(pod, 'spec', 'containers');
  if (containers.length === 0) return [required('spec.containers')];
  return containers.flatMap((container, index) =>
    missingTexts(container, ['name', 'image'], `spec.containers[${index}].`),
  );
}

function missingTexts(object: unknown, fields: readonly string[], path = ''): Cause[] {
  return fields
    .filter((field) => textAt(object, field) === '')
    .map((field) => required(`${path}${field}`));
}

function validateService(service: KubeObject): Cause[] {
  const ports = listAt(service, 'spec', 'ports');
  if (ports.length === 0) {
    return textAt(service, 'spec', 'clusterIP') === 'None' ? [] : [required('spec.ports')];
  }
  return ports.flatMap((port, index) =>
    ['port', 'targetPort'].flatMap((field) => {
      const number = port[field];
      if (typeof number !== 'number' || (number >= 1 && number <= 65_535)) return [];
      const why = 'must be between 1 and 65535, inclusive';
      return [invalidValue(`spec.ports[${index}].${field}`, number, why)];
    }),
  );
}

function validateCoreEvent(event: KubeObject): Cause[] {
  const { namespace = '' } = event.metadata;
  const involved = textAt(event, 'involvedObject', 'namespace');
  const isClusterScoped = involved === '' && namespace === 'default';
  if (involved === namespace || isClusterScoped) return [];
  const why = 'does not match event.namespace';
  return [invalidValue('involvedObject.namespace', involved, why)];
}

function validateEvent(event: KubeObject): Cause[] {
  const causes: Cause[] = [];
  if (event.eventTime === undefined) {
    causes.push(required('eventTime'));
  } else {
    const controller = textAt(event, 'reportingComponent');
    if (controller === '') causes.push(required('reportingController'));
    causes.push(
      ...causesOf('reportingController', controller, qualifiedNameProblems(controller)),
      ...missingTexts(event, ['reportingInstance', 'action', 'reason']),
    );
  }
  const type = textAt(event, 'type');
  if (type !== 'Normal' && type !== 'Warning') {
    causes.push(invalidValue('type', '', `has invalid value: ${type}`));
  }
  return causes;
}

interface NameRule {
  readonly maxLength: number;
  readonly pattern: RegExp;
  readonly problem: string;
}

const SUBDOMAIN: NameRule = {
  maxLength: 253,
  pattern: /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/,
  problem:
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
};
const LABEL: NameRule = {
  maxLength: 63,
  pattern: /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/,
  problem:
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')",
};
const LABEL_VALUE: NameRule = {
  maxLength: 63,
  pattern: /^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$/,
  problem:
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
};
const QUALIFIED_PART = /^([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]$/;
const QUALIFIED_PROBLEM =
  "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";
const CONFIG_KEY_PROBLEM =
  "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";

function objectNameProblems(name: string, storage: string): string[] {
  const isLabel = storage === 'namespaces' || storage === 'services';
  if (isLabel && name.includes('.')) return ['must not contain dots'];
  return nameProblems(name, isLabel ? LABEL : SUBDOMAIN, 'characters');
}

/** Checks a key in the data of a ConfigMap. */
function configKeyProblems(key: string): string[] {
  if (key === '.' || key === '..') return [`must not be '${key}'`];
  if (key.length > 253) return ['must be no more than 253 characters'];
  return /^[-._a-zA-Z0-9]+$/.test(key) ? [] : [CONFIG_KEY_PROBLEM];
}

function nameProblems(
  name: string,
  { pattern, maxLength, problem }: NameRule,
  unit: 'bytes' | 'characters',
): string[] {
  const problems = name.length > maxLength ? [`must be no more than ${maxLength} ${unit}`] : [];
  return pattern.test(name) ? problems : [...problems, problem];
}

/** Checks a key of labels or annotations, or a finalizer. */
export function qualifiedNameProblems(text: string): string[] {
  const parts = text.split('/');
  if (parts.length > 2) {
    return [
      `a valid label key ${QUALIFIED_PROBLEM} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`,
    ];
  }
  const problems: string[] = [];
  const name = parts.at(-1) ?? '';
  const prefix = parts.length === 2 ? parts[0] : undefined;
  if (prefix === '') problems.push('prefix part must be non-empty');
  else if (prefix !== undefined) {
    const ofPrefix = nameProblems(prefix, SUBDOMAIN, 'bytes');
    problems.push(...ofPrefix.map((why) => `prefix part ${why}`));
  }
  if (name === '') problems.push('name part must be non-empty');
  else if (name.length > 63) problems.push('name part must be no more than 63 bytes');
  if (!QUALIFIED_PART.test(name)) problems.push(`name part ${QUALIFIED_PROBLEM}`);
  return problems;
}

export function labelValueProblems(value: string): string[] {
  return nameProblems(value, LABEL_VALUE, 'bytes');
}
