// Short names for the generated types of the REST API.

import type { components } from '../../generated/api';

type Schemas = components['schemas'];

export type AccessRole = Schemas['AccessRole'];
export type AccessToken = Schemas['AccessToken'];
export type Advice = Schemas['Advice'];
export type Alert = Schemas['Alert'];
export type AlertPolicy = Schemas['AlertPolicy'];
export type AlertTarget = Schemas['AlertTarget'];
export type AuditRecord = Schemas['AuditRecord'];
export type Cell = Schemas['Cell'];
export type CheckReport = Schemas['CheckReport'];
export type Cluster = Schemas['Cluster'];
export type CreateAlertTarget = Schemas['CreateAlertTarget'];
export type CreateVm = Schemas['CreateVm'];
export type DrainNode = Schemas['DrainNode'];
export type DrainProgress = Schemas['DrainProgress'];
export type Explanation = Schemas['Explanation'];
export type Finding = Schemas['Finding'];
export type HostVerdict = Schemas['HostVerdict'];
export type Image = Schemas['Image'];
export type ImageKind = Schemas['ImageKind'];
export type Keypair = Schemas['Keypair'];
export type LeftVm = Schemas['LeftVm'];
export type LostCopy = Schemas['LostCopy'];
export type Move = Schemas['Move'];
export type Network = Schemas['Network'];
export type ClusterNode = Schemas['Node'];
export type Operation = Schemas['Operation'];
export type OrphanFiles = Schemas['OrphanFiles'];
export type Port = Schemas['Port'];
export type QueuedImage = Schemas['QueuedImage'];
export type SecurityGroup = Schemas['SecurityGroup'];
export type SecurityRule = Schemas['SecurityRule'];
export type SmtpTls = Schemas['SmtpTls'];
export type Snapshot = Schemas['Snapshot'];
export type TrashItem = Schemas['TrashItem'];
export type UsageHistory = Schemas['UsageHistory'];
export type Vm = Schemas['Vm'];
export type Volume = Schemas['Volume'];
export type WebhookFormat = Schemas['WebhookFormat'];
export type WhatIf = Schemas['WhatIf'];
export type WhoAmI = Schemas['WhoAmI'];
export type ClusterEvent = Schemas['Event'];
export type ProblemDocument = Schemas['Problem'];
