import type { VNode } from 'preact';
import type { S3Settings } from '../api/types';
import { quote } from '../text/command';
import { rateError } from '../text/rates';
import type { Draft } from '../widgets/draft';
import { SelectField, TextField } from '../widgets/fields';
import { TextFileField } from '../widgets/file-fields';

export const NO_S3 = { endpoint: '', region: '', accessKey: '', secretKey: '', authorities: '' };
type S3Draft = typeof NO_S3;

export function s3Settings({ endpoint, region, accessKey, secretKey, authorities }: S3Draft): S3Settings {
  return {
    endpoint: endpoint.trim(),
    region: region.trim() || undefined,
    access_key_id: accessKey.trim(),
    secret_access_key: secretKey.trim(),
    ca_bundle: authorities.trim() || undefined,
  };
}

/** The variables from which the `holm` command reads these settings, without the secrets. */
export function s3Variables({ endpoint, region, authorities }: S3Draft): string {
  const optional = `${region && ` AWS_REGION=${quote(region)}`}${authorities && ' AWS_CA_BUNDLE=FILE'}`;
  return `export AWS_ENDPOINT_URL=${endpoint && !endpoint.includes('@') ? quote(endpoint) : 'URL'}${optional} AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET\n`;
}

export function S3Fields({ bind }: Pick<Draft<S3Draft>, 'bind'>): VNode {
  return (
    <>
      <TextField label="Endpoint" required {...bind('endpoint')} placeholder="https://s3.example.org" />
      <TextField label="Region" {...bind('region')} placeholder="us-east-1" />
      <TextField label="Access key" required {...bind('accessKey')} />
      <TextField label="Secret key" type="password" required {...bind('secretKey')} />
      <details class="more">
        <summary>Own certificate authority</summary>
        <TextFileField
          label="Certificates"
          {...bind('authorities')}
          maxBytes={64 * 1024}
          help="In PEM format. Needed only if the nodes do not trust the store's certificate."
        />
      </details>
    </>
  );
}

interface OffSiteFieldProps {
  /** `yes`, `no`, or empty without an answer. */
  value: string;
  onChange: (value: string) => void;
  isAnswered?: boolean;
}

export function OffSiteField({ value, onChange, isAnswered }: OffSiteFieldProps): VNode {
  const choices: [string, string][] = [
    ['', 'Not stated'],
    ['yes', 'Yes, it is at another site'],
    ['no', 'No, it is at this site'],
  ];
  return (
    <SelectField
      label="Off site"
      value={value}
      onChange={onChange}
      choices={isAnswered ? choices.slice(1) : choices}
      help="Would it survive a fire at the cluster? Holm uses the answer to assess the risks of all VMs."
    />
  );
}

/** Empty texts mean no limit. */
export interface LimitsDraft {
  bandwidth: string;
  from: string;
  to: string;
}

export function rateText(bytesPerS: number | null | undefined): string {
  if (!bytesPerS) return '';
  return bytesPerS % 2 ** 20 === 0
    ? `${bytesPerS / 2 ** 20}M`
    : bytesPerS % 1024 === 0
      ? `${bytesPerS / 1024}K`
      : String(bytesPerS);
}

export function LimitFields({
  values,
  bind,
  timeZone,
}: Pick<Draft<LimitsDraft>, 'values' | 'bind'> & { timeZone: string }): VNode {
  const required = Boolean(values.from || values.to);
  return (
    <>
      <TextField
        label="Bytes per second"
        {...bind('bandwidth')}
        placeholder="No limit"
        error={rateError(values.bandwidth)}
        help="For example, `500K` or `2M`. For bits, write `10Mbit`."
      />
      <div class="field-row">
        <TextField label="Only from" type="time" required={required} {...bind('from')} help={timeZone} />
        <TextField label="Until" type="time" required={required} {...bind('to')} />
      </div>
    </>
  );
}
