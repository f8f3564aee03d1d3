import { builtins } from '../../util/builtins.ts';

export function secretHash(secret: string): string {
  return builtins.crypto.createHash('sha256').update(secret).digest('base64url');
}
